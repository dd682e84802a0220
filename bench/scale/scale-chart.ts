/** Draws the simulated rates against the number of machines, with one panel for each database. */
import { renderChart } from '../pipeline/chart.ts';
import { LEGEND_TOP, panelLeft, renderImage, renderLegendEntry } from '../pipeline/image.ts';

const LEGEND_ROW = 20;
const LEGEND_INDENT = 12;

/** A scenario's rates over that of three nodes with one range, by the number of nodes. */
export interface Curve {
  readonly label: string;
  readonly ratios: ReadonlyMap<number, number>;
}

export interface Curves {
  readonly title: string;
  readonly curves: readonly Curve[];
}

export function renderScaleChart(all: readonly Curves[], sizes: readonly number[]): string {
  const panels = all.map(({ title, curves }) => ({
    title,
    chart: renderChart({
      title,
      xLabel: 'simulated machines',
      yLabel: 'simulated rate, over three machines with one range',
      places: sizes.map(String),
      isLogarithmic: false,
      lines: curves.map(({ label, ratios }) => ({
        label,
        points: Array.from(ratios, ([nodes, y]) => ({ place: String(nodes), y, min: y, max: y })),
      })),
    }),
  }));
  const legend = all.flatMap(({ curves }, panel) =>
    curves.map(({ label }, i) =>
      renderLegendEntry(
        label,
        i,
        panelLeft(panel) + LEGEND_INDENT,
        LEGEND_TOP + (i + 0.5) * LEGEND_ROW,
      ),
    ),
  );
  const rows = Math.max(...all.map(({ curves }) => curves.length));
  return renderImage(panels, legend, (rows + 0.5) * LEGEND_ROW);
}
