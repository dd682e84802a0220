/**
 * Checks that an exclusion constraint is enforced across several ranges, for concurrent transactions at different
 * gateways.
 */
import { expect, it } from 'vitest';
import { Setting } from './setting.ts';

const OVERLAPS = `SELECT count(*) FROM booking a JOIN booking b
  ON a.id < b.id AND a.room = b.room AND a.during && b.during`;

it.each([
  ['its neighbours', 'room WITH =, during WITH &&'],
  ['all that begin before its end', 'room WITH =, during WITH &&, id WITH <>'],
])(
  'only one of two overlapping rows commits, when a row is compared with %s',
  async (_how, terms) => {
    const setting = await Setting.startUnsealed(5);
    const { world } = setting;
    const [one, two] = await world.settle(Promise.all([setting.connect(1), setting.connect(2)]));
    await setting.all(one, [
      'CREATE EXTENSION btree_gist',
      `CREATE TABLE booking (id int PRIMARY KEY, room int, during int4range, EXCLUDE USING gist (${terms}))`,
      'ALTER TABLE booking SPLIT AT VALUES (100), (200)',
    ]);
    const book = (id: number, room: number, during: string): string =>
      `INSERT INTO booking VALUES (${id}, ${room}, '${during}')`;

    // Neither transaction sees the other's row before it commits.
    await setting.all(one, ['BEGIN', book(1, 0, '[0,10)')]);
    await setting.all(two, ['BEGIN', book(101, 0, '[5,6)')]);
    const ends = await world.settle(Promise.all([one.run('COMMIT'), two.run('COMMIT')]));
    expect(ends.toSorted()).toEqual(['40001', 'COMMIT']);

    // An autocommit statement is retried after the conflict, and then reports the exclusion violation.
    for (let room = 1; room <= 8; room++) {
      const first = one.run(book(1 + room, room, '[0,10)'));
      await world.run(room - 1);
      const output = await world.settle(
        Promise.all([first, two.run(book(101 + room, room, '[9,20)'))]),
      );
      expect(output.toSorted()).toEqual(['23P01', 'INSERT 0 1']);
    }

    // Two concurrent updates that would make their rows overlap.
    await setting.all(one, [book(50, 9, '[0,1)'), book(150, 9, '[9,10)')]);
    const moves = [
      one.run("UPDATE booking SET during = '[0,6)' WHERE id = 50"),
      two.run("UPDATE booking SET during = '[5,10)' WHERE id = 150"),
    ];
    expect((await world.settle(Promise.all(moves))).toSorted()).toEqual(['23P01', 'UPDATE 1']);
    expect(await setting.all(two, [OVERLAPS, 'SELECT count(*) FROM booking'])).toEqual([
      'SELECT 1 0',
      'SELECT 1 11',
    ]);
  },
);

it('a period cannot shrink while another transaction references the removed part', async () => {
  const setting = await Setting.startUnsealed(5);
  const { world } = setting;
  const [one, two] = await world.settle(Promise.all([setting.connect(1), setting.connect(2)]));
  await setting.all(one, [
    'CREATE EXTENSION btree_gist',
    'CREATE TABLE price (id int, r int4range, PRIMARY KEY (id, r WITHOUT OVERLAPS))',
    'CREATE TABLE sale (id int PRIMARY KEY, r int4range, FOREIGN KEY (id, PERIOD r) REFERENCES price)',
    'ALTER TABLE sale SPLIT AT VALUES (0)',
    'INSERT INTO price SELECT id, int4range(n, n + 5) FROM generate_series(0, 3) id, generate_series(0, 5, 5) n',
  ]);
  for (let id = 0; id < 4; id++) {
    const shrink = `UPDATE price SET r = r - int4range(4, 6) WHERE id = ${id} AND r @> ${id < 2 ? 4 : 5}`;
    await setting.all(one, ['BEGIN', shrink]);
    await setting.all(two, ['BEGIN', `INSERT INTO sale VALUES (${id}, '[3,8)')`]);
    const [earlier, later] = id % 2 === 0 ? [one, two] : [two, one];
    expect(await world.settle(earlier.run('COMMIT'))).toBe('COMMIT');
    expect(await world.settle(later.run('COMMIT'))).toBe('40001');
  }
});
