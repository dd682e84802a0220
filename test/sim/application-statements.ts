/** A small application's schema and statements, and the work that each statement causes in a simulated cluster. */
import { Setting } from './setting.ts';

const NO_AUTO_ANALYZE = 'WITH (autovacuum_enabled = false)';
const START = "timestamptz '2000-01-01'";

const SCHEMA = [
  `CREATE TABLE member (id int PRIMARY KEY, email text NOT NULL UNIQUE, name text, active bool) ${NO_AUTO_ANALYZE}`,
  `CREATE TABLE article (id uuid PRIMARY KEY, author int NOT NULL, title text, draft bool,
     posted timestamptz NOT NULL) ${NO_AUTO_ANALYZE}`,
  `CREATE TABLE reply (id int PRIMARY KEY, article uuid NOT NULL, author int NOT NULL, body text) ${NO_AUTO_ANALYZE}`,
  `CREATE TABLE task (id int PRIMARY KEY, due timestamptz NOT NULL, state text, payload text,
     priority int GENERATED ALWAYS AS (id % 2) STORED) ${NO_AUTO_ANALYZE}`,
  'CREATE INDEX ON article (author, posted DESC)',
  'CREATE INDEX ON article (posted, id)',
  'CREATE INDEX ON reply (article)',
  'CREATE INDEX ON task (due, id)',
  'CREATE INDEX ON task (priority, id)',
  "INSERT INTO member SELECT i, 'm' || i, 'Member ' || i, i % 10 > 0 FROM generate_series(1, 1200) i",
  `INSERT INTO article SELECT md5(i::text)::uuid, 1 + i % 150, 'Title ' || i, i % 4 = 0,
     ${START} + i / 2 * interval '1 minute' FROM generate_series(1, 4500) i`,
  `INSERT INTO reply SELECT i, md5((1 + i % 1500)::text)::uuid, 1 + i % 1200, 'Reply'
     FROM generate_series(1, 4500) i`,
  `INSERT INTO task SELECT i, ${START} + i * interval '1 second', 'new', 'x' FROM generate_series(1, 1500) i`,
];

const ARTICLE = "md5('7')::uuid";
const NOON = "'2000-01-01 12:00+00'";
const NEXT_TASKS = 'SELECT id FROM task WHERE due <= now() ORDER BY due, id';

/** Each statement has a name, a text and the arguments for its parameters. */
const STATEMENTS: readonly (readonly [string, string, string?])[] = [
  ['unique key', "SELECT * FROM member WHERE email = 'm' || $1 LIMIT 1", "'7'"],
  ['list of keys', 'SELECT * FROM member WHERE id IN ($1, $2, $3)', '1, 50, 900'],
  ['array of foreign keys', 'SELECT * FROM article WHERE author = ANY ($1)', "'{1,2,3}'"],
  [
    'first by foreign key',
    'SELECT * FROM article WHERE author = $1 AND NOT draft ORDER BY id LIMIT 1',
    '7',
  ],
  [
    'sums over two joins',
    `SELECT m.active, count(*) FROM article a JOIN reply r ON r.article = a.id
     JOIN member m ON m.id = r.author WHERE a.posted = $1 GROUP BY 1`,
    NOON,
  ],
  ['first page by key', 'SELECT * FROM member ORDER BY id LIMIT $1', '20'],
  ['page with OFFSET', 'SELECT * FROM article ORDER BY posted DESC LIMIT $1 OFFSET $2', '20, 40'],
  ['page with a filter', 'SELECT * FROM article WHERE NOT draft ORDER BY posted DESC LIMIT 20'],
  ['filtered page by key', 'SELECT * FROM member WHERE active ORDER BY id DESC LIMIT $1', '20'],
  [
    'keyset page',
    'SELECT * FROM article WHERE (posted, id) < ($1, $2) ORDER BY posted DESC, id DESC LIMIT $3',
    `${NOON}, ${ARTICLE}, 20`,
  ],
  [
    'keyset page within a large group',
    'SELECT * FROM task WHERE (priority, id) > ($1, $2) ORDER BY priority, id LIMIT 5',
    '1, 1200',
  ],
  [
    'page with a join',
    `SELECT a.title, m.name FROM article a JOIN member m ON m.id = a.author
     WHERE a.posted < ${START} + $1 * interval '1 minute' ORDER BY a.posted DESC LIMIT 20`,
    '2000',
  ],
  [
    'page with a join, other table first',
    `SELECT a.title, m.name FROM member m JOIN article a ON m.id = a.author
     ORDER BY a.posted DESC LIMIT $1`,
    '20',
  ],
  [
    'page with a filtered join',
    `SELECT a.title, m.name FROM article a JOIN member m ON m.id = a.author
     WHERE m.active ORDER BY a.posted DESC LIMIT 20`,
  ],
  [
    'page with EXISTS',
    `SELECT title FROM article a WHERE EXISTS (SELECT FROM reply WHERE article = a.id)
     ORDER BY posted LIMIT 10`,
  ],
  [
    'page with counts',
    `SELECT title, (SELECT count(*) FROM reply WHERE article = a.id) FROM article a
     WHERE author = $1 ORDER BY posted DESC LIMIT $2`,
    '7, 10',
  ],
  [
    'page with a grouped join',
    `SELECT a.id, count(r.id) FROM article a LEFT JOIN reply r ON r.article = a.id
     WHERE a.author = $1 GROUP BY a.id ORDER BY a.posted DESC LIMIT 10`,
    '7',
  ],
  [
    'nested list',
    `SELECT a.title, r.list FROM article a LEFT JOIN LATERAL (
       SELECT json_agg(m.name ORDER BY r.id) AS list FROM reply r JOIN member m ON m.id = r.author
       WHERE r.article = a.id) r ON true WHERE a.id = $1`,
    ARTICLE,
  ],
  [
    'join without an order',
    'SELECT a.title, m.name FROM article a JOIN member m ON m.id = a.author LIMIT 5',
  ],
  ['EXISTS', 'SELECT EXISTS (SELECT * FROM article WHERE author = $1 AND NOT draft)', '7'],
  [
    'semi join',
    'SELECT name FROM member m WHERE id IN ($1, $2) AND EXISTS (SELECT FROM article WHERE author = m.id)',
    '7, 8',
  ],
  ['any row', 'SELECT 1 FROM article WHERE posted > $1 LIMIT $2', `${NOON}, 1`],
  ['max', 'SELECT max(posted) FROM article WHERE author = $1', '7'],
  ['max with a filter', 'SELECT max(posted) FROM article WHERE NOT draft'],
  ['count of a range', 'SELECT count(*) FROM article WHERE posted > $1', NOON],
  ['lock the next task', `${NEXT_TASKS} LIMIT 1 FOR UPDATE`],
  [
    'delete a free task',
    `DELETE FROM task WHERE id = (${NEXT_TASKS} LIMIT 1 FOR UPDATE SKIP LOCKED) RETURNING payload`,
  ],
  [
    'claim free tasks',
    `UPDATE task SET state = 'taken' WHERE id IN (
       SELECT id FROM task WHERE state = 'new' ORDER BY due LIMIT $1 FOR UPDATE SKIP LOCKED) RETURNING id`,
    '5',
  ],
  [
    'claim in WITH',
    `WITH next AS (${NEXT_TASKS} LIMIT $1 FOR UPDATE SKIP LOCKED)
     UPDATE task SET payload = 'y' FROM next WHERE task.id = next.id RETURNING task.id`,
    '5',
  ],
  ['update by unique key', "UPDATE member SET name = 'x' WHERE email = $1", "'m7'"],
];

interface Explained {
  readonly Plan: Readonly<Record<string, number>>;
  readonly Total: Readonly<Record<string, number>>;
  readonly Transaction: Readonly<Record<string, number>>;
}

const COLUMNS = ['returned', 'read', 'moved kB', 'requests', 'messages', 'entries', 'plans'];

function line(name: string, cells: readonly unknown[]): string {
  return name.padEnd(36) + cells.map((cell) => String(cell).padStart(10)).join('');
}

/** Runs every statement on a node that leads no range, before and after ANALYZE. Returns a table of the counts. */
export async function countWork(): Promise<string> {
  // An opening round would let the local replica serve some reads, and hide the bytes that they move.
  const setting = await Setting.start(3, { shortcutsOff: ['opening-round'] });
  const [gateway] = setting.others;
  const client = await setting.world.settle(setting.connect(gateway));
  await setting.all(client, SCHEMA);
  const lines: string[] = [];
  for (const isAnalyzed of [false, true]) {
    if (isAnalyzed) await setting.all(client, ['ANALYZE']);
    lines.push(line(isAnalyzed ? 'With statistics' : 'Without statistics', COLUMNS));
    for (const [name, text, values] of STATEMENTS) {
      const execute = values === undefined ? 'EXECUTE s' : `EXECUTE s(${values})`;
      await setting.all(client, ['DEALLOCATE ALL', `PREPARE s AS ${text}`, execute]);
      const { sqlPlans } = await setting.counted(gateway, () => client.run(execute));
      await setting.world.run(50);
      const [answer = ''] = await setting.all(client, [
        `EXPLAIN (ANALYZE, BUFFERS, FORMAT json) ${execute}`,
      ]);
      const [{ Plan, Total, Transaction }] = JSON.parse(answer.slice('EXPLAIN'.length)) as [
        Explained,
      ];
      const cells = [
        Plan['Actual Rows'],
        Total['Read Rows'],
        Math.round((Plan['Moved Bytes'] ?? 0) / 1024),
        Total['Range Requests'],
        Total['Remote Requests'],
        Transaction['Syncs'],
        sqlPlans,
      ];
      lines.push(line(`  ${name}`, cells));
    }
    lines.push('');
  }
  return lines.join('\n');
}
