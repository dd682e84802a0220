/**
 * Checks that an exclusion constraint is enforced across several ranges, for concurrent transactions at different
 * gateways, and that only the rows which would violate it conflict.
 */
import { describe, expect, it } from 'vitest';
import { must } from '../../base/assert.ts';
import { seededRandom } from '../../src/app/sim/world.ts';
import type { Client } from './setting.ts';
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

/** A row with the numbers from `from` to just before `to`. */
interface Booking {
  readonly room: number;
  readonly from: number;
  readonly to: number;
  readonly isActive: boolean;
}

const booking = (from: number, to: number, room = 1, isActive = true): Booking => ({
  room,
  from,
  to,
  isActive,
});
const overlaps = (a: Booking, b: Booking): boolean => a.from < b.to && b.from < a.to;
const sharesRoom = (a: Booking, b: Booking): boolean => a.room === b.room && overlaps(a, b);

const RANGE = 'int4range(lo, hi)';
const BOX = 'box(point(lo, 0), point(hi - 0.5, 1))';
const IN_ROOM = 'EXCLUDE USING gist (room WITH =, v WITH &&)';

/** The type of the column `v`, its value, the constraint, and the rows that violate the constraint together. */
type Constraint = readonly [string, string, string, (a: Booking, b: Booking) => boolean];

const CONSTRAINTS: Readonly<Record<string, Constraint>> = {
  'a range': ['int4range', RANGE, IN_ROOM, sharesRoom],
  'a range alone': ['int4range', RANGE, 'EXCLUDE USING gist (v WITH &&)', overlaps],
  'a multirange': ['int4multirange', `multirange(${RANGE})`, IN_ROOM, sharesRoom],
  'a user-defined range': ['floatrange', 'floatrange(lo, hi)', IN_ROOM, sharesRoom],
  'a temporal key': ['int4range', RANGE, 'UNIQUE (room, v WITHOUT OVERLAPS)', sharesRoom],
  'a deferred constraint': ['int4range', RANGE, `${IN_ROOM} INITIALLY DEFERRED`, sharesRoom],
  'an expression with a predicate': [
    'int',
    '0',
    `EXCLUDE USING gist (room WITH =, ${RANGE} WITH &&) WHERE (active)`,
    (a, b) => a.isActive && b.isActive && sharesRoom(a, b),
  ],
  'an enum with = and a range': [
    'wing',
    "(ARRAY['east', 'west'])[room]::wing",
    `EXCLUDE USING gist (v WITH =, ${RANGE} WITH &&)`,
    sharesRoom,
  ],
  'an enum with <> and a range': [
    'wing',
    "(ARRAY['east', 'west'])[room]::wing",
    `EXCLUDE USING gist (v WITH <>, ${RANGE} WITH &&)`,
    (a, b) => a.room !== b.room && overlaps(a, b),
  ],
  'a text with <> in a collation': [
    'text COLLATE "und-x-icu"',
    "'room ' || room",
    `EXCLUDE USING gist (v WITH <>, ${RANGE} WITH &&)`,
    (a, b) => a.room !== b.room && overlaps(a, b),
  ],
  'adjacent ranges': [
    'int4range',
    RANGE,
    'EXCLUDE USING gist (room WITH =, v WITH -|-)',
    (a, b) => a.room === b.room && (a.to === b.from || b.to === a.from),
  ],
  'equal values': ['int', 'lo', 'EXCLUDE (v WITH =)', (a, b) => a.from === b.from],
  'a network': [
    'inet',
    "network(set_masklen('10.0.0.0'::inet + lo, CASE WHEN hi - lo > 4 THEN 29 ELSE 32 END))",
    'EXCLUDE USING gist (v inet_ops WITH &&)',
    (a, b) =>
      Math.max(a.to - a.from, b.to - b.from) > 4 ? a.from >> 3 === b.from >> 3 : a.from === b.from,
  ],
  'a box': ['box', BOX, IN_ROOM, sharesRoom],
  'a computed box with a predicate': [
    'int',
    '0',
    `EXCLUDE USING gist (${BOX} WITH &&) WHERE (active)`,
    (a, b) => a.isActive && b.isActive && overlaps(a, b),
  ],
  'the same point': [
    'point',
    'point(lo, room)',
    'EXCLUDE USING gist (v WITH ~=)',
    (a, b) => a.from === b.from && a.room === b.room,
  ],
  'an integer array': [
    'int[]',
    'ARRAY(SELECT generate_series(lo, hi - 1))',
    'EXCLUDE USING gist (v gist__int_ops WITH &&)',
    overlaps,
  ],
};

interface Change {
  readonly removed?: readonly Booking[];
  readonly added: readonly Booking[];
}

/** Runs pairs of concurrent blocks on a table with one constraint. */
class Bookings {
  readonly #setting: Setting;
  readonly #clients: readonly [Client, Client];
  readonly #value: string;

  private constructor(setting: Setting, clients: readonly [Client, Client], value: string) {
    this.#setting = setting;
    this.#clients = clients;
    this.#value = value;
  }

  static async start([type, value, constraint]: Constraint): Promise<Bookings> {
    const setting = await Setting.start(5);
    const clients = await setting.world.settle(
      Promise.all([setting.connect(1), setting.connect(2)]),
    );
    const bookings = new Bookings(setting, clients, value);
    await bookings.#run(clients[0], [
      'CREATE EXTENSION btree_gist',
      'CREATE EXTENSION intarray',
      'CREATE TYPE floatrange AS RANGE (subtype = float8)',
      "CREATE TYPE wing AS ENUM ('east', 'west')",
      `CREATE TABLE booking (id serial, room int, lo int, hi int, active bool, v ${type},
        PRIMARY KEY (room, lo, hi, id), ${constraint})`,
    ]);
    // A reservation would make the second block wait, and so hide what validation does.
    for (const client of clients) await bookings.#run(client, ['SET read_reservations = off']);
    return bookings;
  }

  /** Returns whether both blocks commit. Exactly one commits otherwise. */
  async race(
    stored: readonly Booking[],
    changes: readonly [Change, Change],
    onConflict = '',
  ): Promise<boolean> {
    const [one, two] = this.#clients;
    await this.#run(one, ['DELETE FROM booking', ...this.#statements({ added: stored })]);
    const begin = 'BEGIN ISOLATION LEVEL SERIALIZABLE';
    await this.#run(one, [begin, ...this.#statements(changes[0], onConflict)]);
    await this.#run(two, [begin, ...this.#statements(changes[1], onConflict)]);
    await this.#run(one, ['COMMIT']);
    const end = await this.#setting.world.settle(two.run('COMMIT'));
    expect(['COMMIT', '40001', '23P01']).toContain(end);
    return end === 'COMMIT';
  }

  /** The returned ids differ in a replay, which therefore cannot absorb a conflict. */
  #statements({ removed = [], added }: Change, onConflict = ''): string[] {
    const statements = removed.map(
      ({ room, from, to }) =>
        `DELETE FROM booking WHERE room = ${room} AND lo = ${from} AND hi = ${to}`,
    );
    if (added.length === 0) return statements;
    const rows = added.map(
      ({ room, from, to, isActive }) => `(${room}, ${from}, ${to}, ${isActive})`,
    );
    const insert = `INSERT INTO booking (room, lo, hi, active, v)
      SELECT *, ${this.#value} FROM (VALUES ${rows.join()}) given (room, lo, hi, active) ${onConflict} RETURNING id`;
    return [...statements, insert];
  }

  async #run(client: Client, statements: readonly string[]): Promise<void> {
    for (const [i, output] of (await this.#setting.all(client, statements)).entries())
      expect(output, statements[i]).toMatch(/^[A-Z]{3}/);
  }
}

/** Returns `count` rows that are `step` apart. */
function series(count: number, first: number, step: number, room = 1): Booking[] {
  return Array.from({ length: count }, (_, i) =>
    booking(first + i * step, first + i * step + 1, room),
  );
}

describe.each(Object.entries(CONSTRAINTS))('with %s', (_name, constraint) => {
  const violates = constraint[3];

  it('two random blocks conflict exactly if their rows violate the constraint', async () => {
    const bookings = await Bookings.start(constraint);
    const random = seededRandom(12_345);
    const pick = (from: readonly number[]): number => must(from[random.int(0, from.length - 1)]);
    /** Returns those of `tries` random rows that fit beside `present`. */
    const fitting = (present: readonly Booking[], tries: number): Booking[] => {
      const added: Booking[] = [];
      for (let i = 0; i < tries; i++) {
        const from = random.int(0, 24);
        const row = booking(
          from,
          from + pick([1, 1, 2, 3, 6, 12]),
          pick([1, 1, 1, 2]),
          random.next() < 0.8,
        );
        const isTaken = (other: Booking): boolean =>
          violates(row, other) ||
          (other.room === row.room && other.from === from && other.to === row.to);
        if (![...present, ...added].some(isTaken)) added.push(row);
      }
      return added;
    };
    const outcomes = new Set<boolean>();
    for (let round = 0; round < 25; round++) {
      const stored = fitting([], 5);
      const owners = stored.map(() => pick([0, 1, -1]));
      const changeOf = (owner: number): Change => ({
        removed: stored.filter((_, i) => owners[i] === owner),
        added: fitting(
          stored.filter((_, i) => owners[i] !== owner),
          3,
        ).filter((row) => !stored.some(({ from, to }) => from === row.from && to === row.to)),
      });
      const changes = [changeOf(0), changeOf(1)] as const;
      const isValid = !changes[0].added.some((a) => changes[1].added.some((b) => violates(a, b)));
      expect(await bookings.race(stored, changes), JSON.stringify({ stored, changes })).toBe(
        isValid,
      );
      outcomes.add(isValid);
    }
    expect(outcomes.size).toBe(2);
  });

  it('statements with many rows conflict exactly if two of their rows violate the constraint', async () => {
    const bookings = await Bookings.start(constraint);
    const stored = series(80, 0, 12);
    const first = { added: series(80, 4, 12) };
    const second = series(80, 8, 12);
    expect(await bookings.race(stored, [first, { added: second }])).toBe(true);
    const rival = [booking(484, 485), booking(484, 485, 2), booking(485, 486)].filter((row) =>
      violates(row, booking(484, 485)),
    );
    expect(await bookings.race(stored, [first, { added: [...second, ...rival.slice(0, 1)] }])).toBe(
      false,
    );
  });
});

describe('a range whose earlier neighbor is removed', () => {
  const neighbor = booking(10, 12);
  const later = { added: [booking(20, 22)] };

  it('conflicts with a range that begins before that neighbor and reaches it', async () => {
    const bookings = await Bookings.start(['int4range', RANGE, IN_ROOM, sharesRoom]);
    const longer = { removed: [neighbor], added: [booking(5, 21)] };
    expect(await bookings.race([neighbor], [longer, later])).toBe(false);
    expect(await bookings.race([neighbor], [later, longer])).toBe(false);
  });

  it('does not conflict with a range that ends before it', async () => {
    const bookings = await Bookings.start(['int4range', RANGE, IN_ROOM, sharesRoom]);
    const shorter = { removed: [neighbor], added: [booking(5, 20)] };
    expect(await bookings.race([neighbor], [shorter, later])).toBe(true);
    expect(await bookings.race([neighbor], [later, shorter])).toBe(true);
  });
});

it.each<Constraint>([
  ['int4range', RANGE, IN_ROOM, sharesRoom],
  ['box', BOX, IN_ROOM, sharesRoom],
])('ON CONFLICT DO NOTHING conflicts only with an overlapping %s', async (...constraint) => {
  const bookings = await Bookings.start(constraint);
  const race = (other: Booking): Promise<boolean> =>
    bookings.race([], [{ added: [booking(0, 5)] }, { added: [other] }], 'ON CONFLICT DO NOTHING');
  expect(await race(booking(5, 9))).toBe(true);
  expect(await race(booking(4, 9))).toBe(false);
});
