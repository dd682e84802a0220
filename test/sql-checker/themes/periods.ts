/** A temporal key, a foreign key with a period, and a virtual column whose expression changes. */
import type { Dice, Theme } from './theme.ts';
import { read, write } from './theme.ts';

/** The item is a range too, so that the key needs no extension. */
const item = (d: Dice): string => d.pick("'[1,2)'", "'[1,2)'", "'[2,3)'");
const price = (d: Dice): string => `item = ${item(d)} AND during @> ${d.int(0, 9)}`;

function period(d: Dice): string {
  const start = d.int(0, 9);
  return `int4range(${start}, ${start + d.int(1, 3)})`;
}

export const PERIODS: Theme = {
  name: 'periods',
  needsPostgres18: true,
  create: `CREATE TABLE price (item int4range, during int4range, net int, gross int GENERATED ALWAYS AS (net * 2),
      PRIMARY KEY (item, during WITHOUT OVERLAPS));
    CREATE TABLE sale (id int PRIMARY KEY, item int4range, during int4range,
      FOREIGN KEY (item, PERIOD during) REFERENCES price)`,
  reset: `DELETE FROM sale; DELETE FROM price;
    INSERT INTO price VALUES ('[1,2)', '[0,4)', 1), ('[1,2)', '[4,8)', 2), ('[2,3)', '[0,5)', 3)`,
  dump: ['SELECT * FROM price', 'SELECT * FROM sale'],
  splits: ['sale SPLIT AT VALUES (0)'],
  moves: {
    'add a price': (d) =>
      write(`INSERT INTO price VALUES (${item(d)}, ${period(d)}, 1) ON CONFLICT DO NOTHING`),
    'shorten a price': (d) =>
      write(
        `UPDATE price SET during = int4range(lower(during), lower(during) + 1) WHERE ${price(d)}`,
      ),
    'remove a price': (d) => write(`DELETE FROM price WHERE ${price(d)}`),
    'raise a price': (d) => write(`UPDATE price SET net = gross WHERE ${price(d)} RETURNING gross`),
    sell: (d) => write(`INSERT INTO sale VALUES ({${d.fresh()}}, ${item(d)}, ${period(d)})`),
    'cancel sales': (d) => write(`DELETE FROM sale WHERE item = ${item(d)}`),
    'observe prices': (d) => read(`SELECT sum(gross) FROM price WHERE gross > ${d.value(1, 6)}`),
  },
  changingShare: 0.1,
  changes: {
    'change the expression': () => 'ALTER TABLE price ALTER gross SET EXPRESSION AS (net + 3)',
    'index the sales': () => 'CREATE INDEX ON sale (item)',
  },
};
