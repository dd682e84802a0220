/** Tests writes whose column default loses its sequence between planning and `nextval`. */
import { beforeAll, describe, expect, it, vi } from 'vitest';
import { SequenceAllocator } from '../../sql/sequences/sequence-allocator.ts';
import { CollectingSink } from '../../src/app/sim/collecting-sink.ts';
import { Setting, type Client } from './setting.ts';

const DROP = 'ALTER TABLE t DROP s';

let at: Setting;
let client: Client;
let other: Client;

beforeAll(async () => {
  at = await Setting.start(1);
  client = await at.world.settle(at.connect(at.others[0]));
  other = await at.world.settle(at.connect(at.others[1]));
});

async function createTable(): Promise<void> {
  await at.all(client, [
    'ROLLBACK',
    'DROP TABLE IF EXISTS t; CREATE TABLE t (id int PRIMARY KEY, s serial)',
    'INSERT INTO t VALUES (0)',
  ]);
}

function changeBeforeNextval(change: string): void {
  vi.spyOn(SequenceAllocator.prototype, 'allocate').mockImplementationOnce(async function (
    this: SequenceAllocator,
    sequence,
    count,
  ) {
    expect(await other.run(change)).toMatch(/^(ALTER|DROP)/);
    return this.allocate(sequence, count);
  });
}

describe.each([
  DROP,
  'ALTER SEQUENCE t_s_seq RENAME TO renamed',
  'ALTER TABLE t ALTER s SET DEFAULT 7; DROP SEQUENCE t_s_seq',
])('after %s', (change) => {
  it.each([
    'INSERT INTO t VALUES (1)',
    'INSERT INTO t SELECT max(id) + 1 FROM t',
    'BEGIN; INSERT INTO t VALUES (1); COMMIT',
    'DO $$ BEGIN INSERT INTO t VALUES (1); END $$',
    'MERGE INTO t USING (SELECT 1 AS n) x ON id = n WHEN NOT MATCHED THEN INSERT VALUES (n)',
  ])('the write uses the new definition: %s', async (write) => {
    await createTable();
    changeBeforeNextval(change);
    expect(await at.all(client, [write, 'SELECT count(*) FROM t'])).toEqual([
      expect.stringMatching(/^[A-Z]/),
      'SELECT 1 2',
    ]);
  });

  it('a block with an older snapshot uses it too', async () => {
    await createTable();
    await at.all(client, ['BEGIN', 'SELECT id FROM t']);
    await at.all(other, [change]);
    const texts = ['SELECT id FROM t', 'INSERT INTO t VALUES (1)', 'COMMIT'];
    expect(await at.all(client, texts)).toEqual(['SELECT 1 0', 'INSERT 0 1', 'COMMIT']);
  });
});

it('COPY runs again with its kept data', async () => {
  await createTable();
  changeBeforeNextval(DROP);
  const sink = new CollectingSink(() => client.session.format());
  sink.copyInput = [Buffer.from('1\n')];
  const copy = async () => client.session.simpleQuery('COPY t (id) FROM STDIN', sink);
  await at.world.settle(copy());
  expect([sink.events, sink.results[0]?.tag]).toEqual([['retry'], 'COPY 1']);
});

it('a sequence that never existed is reported, also for a table that the block has changed', async () => {
  await createTable();
  const insert = "INSERT INTO t VALUES (nextval('missing'::text))";
  const texts = [insert, `ALTER TABLE t ADD x int; ${insert}`];
  expect(await at.all(client, texts)).toEqual(['42P01', '42P01']);
});
