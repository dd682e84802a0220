/**
 * Checks the round trips and messages of typical transactions against the upper bounds in round-trips.txt, and the
 * manual's table against those bounds. `GOLDEN_UPDATE=1` sets both to the measured counts.
 */
import fs from 'node:fs';
import path from 'node:path';
import { expect, it } from 'vitest';
import { must } from '../../base/assert.ts';
import { LAYOUTS } from '../../bench/layouts/layouts.ts';
import { SCHEMAS } from '../../bench/round-trips/by-layout.ts';
import { SIMULATED_RTT_MS, simulateLayout } from '../../bench/round-trips/simulated-layout.ts';
import { meanOf } from '../../bench/statistics.ts';
import { aligned } from '../../bench/table.ts';
import { ROOT } from '../support/project-root.ts';

const BOUNDS = path.join(ROOT, 'test/sim/round-trips.txt');
const MANUAL = path.join(ROOT, 'docs/guide/transactions-and-retries.md');
const isUpdating = process.env['GOLDEN_UPDATE'] === '1';

interface Bound {
  readonly trips: number;
  readonly messages: number;
}

/** Any change in timing moves a few runs to another phase of the periodic traffic, which changes the means a little. */
function exceeds(measured: Bound, bound: Bound | undefined): boolean {
  if (bound === undefined) return true;
  return measured.trips > bound.trips + 0.15 || measured.messages > bound.messages * 1.05 + 1.5;
}

/** Returns the bounds by the names of the schema, the layout and the transaction. */
function readBounds(): Map<string, Bound> {
  const lines = fs.readFileSync(BOUNDS, 'utf8').matchAll(/^(.+): (\S+) trips, (\S+) messages$/gm);
  return new Map(
    [...lines].map(([, key = '', trips, messages]) => [
      key,
      { trips: Number(trips), messages: Number(messages) },
    ]),
  );
}

function lineOf([key, { trips, messages }]: readonly [string, Bound]): string {
  return `${key}: ${trips.toFixed(1)} trips, ${messages.toFixed(0)} messages\n`;
}

/** Seals add a round trip to each writing statement, whatever the layout. So few layouts are measured with them. */
const CASES = SCHEMAS.flatMap((schema) =>
  LAYOUTS.flatMap((layout) => {
    const name = `${schema.name} ${layout.name}`;
    const unsealed = { schema, layout, name: `${name} serializable`, isSerializable: true };
    const isSealedToo = schema === SCHEMAS[0] || layout === LAYOUTS[0];
    return isSealedToo ? [{ schema, layout, name, isSerializable: false }, unsealed] : [unsealed];
  }),
);

for (const { schema, layout, name, isSerializable } of CASES) {
  it(`${name} stays within its bounds`, async () => {
    const simulated = await simulateLayout(schema, layout, SIMULATED_RTT_MS, isSerializable);
    const measured = new Map<string, Bound>();
    for (const transaction of schema.transactions) {
      const counts = await simulated.measure(transaction);
      measured.set(`${name} ${transaction.name}`, {
        trips: meanOf(counts.trips),
        messages: counts.work.messages,
      });
    }
    if (isUpdating)
      fs.writeFileSync(BOUNDS, [...new Map([...readBounds(), ...measured])].map(lineOf).join(''));
    const bounds = readBounds();
    const above = [...measured].filter(([key, counts]) => exceeds(counts, bounds.get(key)));
    expect(above.map(lineOf)).toEqual([]);
    // No gateway can commit a write without a majority, so lower counts would be a fault of the measurement.
    const { trips, messages } = must([...measured.values()].at(-1));
    expect(trips).toBeGreaterThanOrEqual(1);
    expect(messages).toBeGreaterThanOrEqual(4);
  });
}

it("the manual shows the shop's bounds", () => {
  const bounds = readBounds();
  const shop = must(SCHEMAS[0]);
  const cell = (layout: string, name: string): string => {
    const [sealed, unsealed] = [layout, `${layout} serializable`].map(
      (key) => must(bounds.get(`shop ${key} ${name}`)).trips,
    ) as [number, number];
    return sealed.toFixed(1) + (sealed - unsealed > 0.2 ? ` (${unsealed.toFixed(1)})` : '');
  };
  const table = aligned([
    ['transaction', ...LAYOUTS.map(({ title }) => title)],
    ...shop.transactions.map(({ name, title }) => [
      title,
      ...LAYOUTS.map((layout) => cell(layout.name, name)),
    ]),
  ]);
  const shown = /^\| transaction +\| one range .*\n(?:\|.*\n)+/m;
  if (isUpdating) fs.writeFileSync(MANUAL, fs.readFileSync(MANUAL, 'utf8').replace(shown, table));
  expect(shown.exec(fs.readFileSync(MANUAL, 'utf8'))?.[0]).toBe(table);
});
