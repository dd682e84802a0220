/** Tests which statements take one request to a leader on another node, and how the leader gets their programs. */
import { expect, it } from 'vitest';
import { CollectingSink } from '../../src/app/sim/collecting-sink.ts';
import { Setting } from './setting.ts';
import { must } from '../../base/assert.ts';

const SCHEMA = [
  `CREATE TYPE state AS ENUM ('new', 'done'); CREATE DOMAIN stock AS int CHECK (VALUE >= 0);
   CREATE DOMAIN rank AS int CHECK (VALUE < 9);
   CREATE TABLE teams (id int PRIMARY KEY); INSERT INTO teams VALUES (1), (2);
   CREATE TABLE users (id serial PRIMARY KEY, email varchar(20) UNIQUE, team int REFERENCES teams, state state,
     price numeric(6, 2), rank rank, count stock, seen timestamptz, tags text[]);
   CREATE INDEX ON users (seen); CREATE INDEX ON users USING gin (tags);
   CREATE TABLE posts (author int REFERENCES users);
   INSERT INTO users (email, state, price, count) VALUES ('a', 'new', 1, 5), ('b', 'new', 2, 5)`,
  "SET app.tag = 'red'",
];

async function start() {
  const at = await Setting.start(1);
  const [gateway] = at.others;
  const client = await at.world.settle(at.connect(gateway));
  await at.all(client, SCHEMA);
  const run = async (text: string) => {
    let response = '';
    const counted = await at.counted(gateway, async () => (response = await client.run(text)));
    return { response, ...counted };
  };
  return { at, client, run };
}

it('takes one request from the first execution on', async () => {
  const { at, client, run } = await start();
  for (const [text, response] of [
    ["UPDATE users SET email = 'c' WHERE id = 1 RETURNING email", 'UPDATE 1 c'],
    [
      "UPDATE users SET seen = now(), tags = tags || current_setting('app.tag') WHERE id = 1",
      'UPDATE 1',
    ],
    ["UPDATE users SET seen = seen + interval '1 day', team = 2 WHERE id = 1", 'UPDATE 1'],
    [
      "UPDATE users SET state = 'done' WHERE id = 1 AND state = 'new' RETURNING state",
      'UPDATE 1 done',
    ],
    [
      'UPDATE users SET price = price * 1.005, count = count - 1 WHERE id = 2 RETURNING price, count',
      'UPDATE 1 2.01 4',
    ],
    [
      "INSERT INTO users VALUES (2, 'd', 1) ON CONFLICT (id) DO UPDATE SET email = excluded.email",
      'INSERT 0 1',
    ],
    [
      "INSERT INTO users VALUES (7, 'd') ON CONFLICT (email) DO UPDATE SET count = 0 RETURNING id",
      'INSERT 0 1 2',
    ],
    [
      "INSERT INTO users VALUES (8, 'e', 1) ON CONFLICT (email) DO UPDATE SET count = 0 RETURNING id",
      'INSERT 0 1 8',
    ],
  ] as const) {
    expect(await run(text), text).toMatchObject({
      response,
      routeRowAtLeader: 1,
      rangePreparesRemote: 1,
      rangeLocksRemote: 0,
    });
  }
  expect(
    await at.all(client, [
      "UPDATE users SET email = 'e' WHERE id = 1",
      'UPDATE users SET team = 3 WHERE id = 1',
      'UPDATE users SET count = count - 1 WHERE id = 2',
      "SELECT id FROM users WHERE email = 'c' AND tags @> '{red}' AND seen > now()",
    ]),
  ).toEqual(['23505', '23503', '23514', 'SELECT 1 1']);
});

it('sends the body again to a leader that has lost it', async () => {
  const { at, run } = await start();
  const text = 'UPDATE users SET price = price + 1 WHERE id = 1';
  expect(await run(text)).toMatchObject({ rangePreparesRemote: 1 });
  must(at.cluster.at(at.leader).sessions).memory.caches.statements.shrinkTo(0);
  await at.world.run(10);
  expect(await run(text)).toMatchObject({ routeRowAtLeader: 1, rangePreparesRemote: 2 });
  expect(await run(text)).toMatchObject({ routeRowAtLeader: 1, rangePreparesRemote: 1 });
});

it('does not ask a leader that lacks the index entries or the referenced rows', async () => {
  const { at, client, run } = await start();
  await at.all(client, ['ALTER TABLE users SPLIT AT VALUES (2)']);
  for (const text of [
    "UPDATE users SET email = 'c' WHERE id = 1",
    'UPDATE users SET team = 1 WHERE id = 2',
  ]) {
    expect(await run(text)).toMatchObject({
      response: 'UPDATE 1',
      routeRowInOwnTxn: 1,
      txnsBegun: 1,
    });
  }
  expect(await run('UPDATE users SET count = 1 WHERE id = 1')).toMatchObject({
    routeRowAtLeader: 1,
  });
});

it('does not make an update wait for FOR KEY SHARE unless it changes a key', async () => {
  const { at, client, run } = await start();
  const holder = await at.world.settle(at.connect(at.leader));
  await at.all(holder, ['BEGIN', 'SELECT id FROM users WHERE id = 1 FOR KEY SHARE']);
  await at.all(client, ['SET lock_timeout = 100']);
  expect(await run('UPDATE users SET count = 1 WHERE id = 1')).toMatchObject({
    response: 'UPDATE 1',
    routeRowAtLeader: 1,
  });
  expect(await run("UPDATE users SET email = 'c' WHERE id = 1")).toMatchObject({
    response: '55P03',
  });
});

it('leaves no lock on a row that DO NOTHING skips and the user may not read', async () => {
  const { at, client } = await start();
  const writer = await at.world.settle(at.connect(at.leader));
  await at.all(client, [
    'CREATE ROLE writer; GRANT INSERT ON teams TO writer; SET lock_timeout = 100',
  ]);
  expect(
    await at.all(writer, [
      'SET ROLE writer',
      'BEGIN',
      'INSERT INTO teams VALUES (1) ON CONFLICT DO NOTHING',
    ]),
  ).toEqual(['SET', 'BEGIN', 'INSERT 0 0']);
  expect(await at.all(client, ['SELECT id FROM teams WHERE id = 1 FOR UPDATE'])).toEqual([
    'SELECT 1 1',
  ]);
});

it('completes an EXECUTE whose row reaches the row limit', async () => {
  const { at, client } = await start();
  const { session } = client;
  const sink = new CollectingSink(() => session.format());
  await at.all(client, [
    'PREPARE take AS UPDATE users SET count = count - 1 WHERE id = 1 RETURNING count',
  ]);
  const execute = async (): Promise<void> => {
    await session.parse('', 'EXECUTE take', []);
    session.bind('', '', []);
    await session.execute('', 1, false, sink);
    await session.sync();
    session.bind('', '', []);
    await session.execute('', 1, true, sink);
  };
  await at.world.settle(execute());
  expect(sink.results).toMatchObject([
    { rows: [['4']], tag: 'UPDATE 1' },
    { rows: [['3']], tag: 'UPDATE 1' },
  ]);
});

it('checks only the foreign keys that an update changes', async () => {
  const { at, client } = await start();
  const responses = await at.all(client, [
    `CREATE TABLE games (id int PRIMARY KEY, home int, away int REFERENCES teams INITIALLY DEFERRED);
     INSERT INTO games VALUES (1, 9, 1); ALTER TABLE games ADD FOREIGN KEY (home) REFERENCES teams NOT VALID`,
    'UPDATE games SET away = 2 WHERE id = 1',
    'BEGIN',
    'UPDATE games SET away = 3 WHERE id = 1',
    'INSERT INTO teams VALUES (3)',
    'COMMIT',
  ]);
  expect(responses.slice(1)).toEqual(['UPDATE 1', 'BEGIN', 'UPDATE 1', 'INSERT 0 1', 'COMMIT']);
});
