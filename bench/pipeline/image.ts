/** The parts of a chart that is saved as an SVG file, for the README or the manual. */
import { HEIGHT, WIDTH, renderMarker } from './chart.ts';
import type { Markup } from './html.ts';
import { html } from './html.ts';
import { CHART_STYLE } from './style.ts';

const MARGIN = 12;
const TITLE_HEIGHT = 30;

/** The bottom edge of the panels. */
export const LEGEND_TOP = TITLE_HEIGHT + HEIGHT;

export interface Panel {
  readonly title: string;
  readonly chart: Markup;
}

/** Returns the left edge of a panel. With the number of panels, that is the width of the image. */
export function panelLeft(index: number): number {
  return MARGIN + index * (WIDTH + MARGIN);
}

/** `line` is the index of the line in its chart. */
export function renderLegendEntry(label: string, line: number, x: number, y: number): Markup {
  return html`<g class="s${line}" transform="translate(${x} ${y})">
    <path class="line" d="M0 0H40" />
    ${renderMarker(line, 20, 0)}
    <text x="46" y="4">${label}</text>
  </g>`;
}

/** The image has its own background, so it is legible even if the page around it has the other color scheme. */
export function renderImage(
  panels: readonly Panel[],
  legend: readonly Markup[],
  legendHeight: number,
): string {
  const [width, height] = [panelLeft(panels.length), LEGEND_TOP + legendHeight];
  const placed = panels.map(
    ({ title, chart }, i) =>
      html`<g transform="translate(${panelLeft(i)} ${TITLE_HEIGHT})">
        <text class="title" x="2" y="-8">${title}</text>
        <svg width="${WIDTH}" height="${HEIGHT}">${chart}</svg>
      </g>`,
  );
  const image = html`<svg
    xmlns="http://www.w3.org/2000/svg"
    width="${width}"
    height="${height}"
    viewBox="0 0 ${width} ${height}"
  >
    <style>${CHART_STYLE}</style>
    <rect class="card" width="${width}" height="${height}" rx="8" />
    ${placed} ${legend}
  </svg>`;
  return `${image.text.replace(/\s+/g, ' ')}\n`;
}
