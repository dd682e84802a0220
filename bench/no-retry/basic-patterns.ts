/** Patterns that each isolate one cause of serialization conflicts. */
import { lazy } from '../../base/lazy.ts';
import type { Random } from '../workload.ts';
import { Zipfian } from '../workloads/distributions.ts';
import type { Pattern } from './pattern.ts';
import { inBlock } from './pattern.ts';

const anyPool = (random: Random): string => `pool ${random.between(0, 1)}`;

const claimOldest = inBlock(async (sql, { random }) => {
  const id = await sql.value`SELECT * FROM tasks WHERE pool = ${anyPool(random)}
    AND status = 'waiting' ORDER BY queued_at, id LIMIT 1 FOR UPDATE`;
  if (id === undefined) return;
  await sql`UPDATE tasks SET status = 'started', starts = starts + 1 WHERE id = ${id}`;
});

const recordVisit = inBlock(async (sql, { random }) => {
  const [id, , pings] = await sql.row`SELECT * FROM members WHERE id = ${random.between(1, 10)}`;
  await sql`INSERT INTO visits (member_id, pings) VALUES (${id}, ${pings})`;
});

const AUTHORS = 2000;
/** With this many posts, the most popular one gets about one in eight comments. */
const POSTS = 1000;
const popularity = lazy(() => new Zipfian(POSTS));

export const BASIC_PATTERNS: readonly Pattern[] = [
  /** Scans a table without an index for one value, and inserts that value. No two transactions use the same one. */
  {
    name: 'checkout',
    setup: `CREATE TABLE shoppers (id serial PRIMARY KEY, login text, joined_at timestamptz DEFAULT now());
      CREATE TABLE purchases (id uuid PRIMARY KEY DEFAULT gen_random_uuid(), shopper_id int REFERENCES shoppers)`,
    operation: inBlock(async (sql, { serial }) => {
      const login = `shopper-${serial}`;
      const id =
        (await sql.value`SELECT id FROM shoppers WHERE login = ${login}`) ??
        (await sql.value`INSERT INTO shoppers (login) VALUES (${login}) RETURNING id, joined_at`);
      await sql`INSERT INTO purchases (shopper_id) VALUES (${id}) RETURNING id`;
    }),
    invariant: `SELECT count(*) = count(DISTINCT s.id) AND count(*) = count(p.id)
      FROM shoppers s LEFT JOIN purchases p ON p.shopper_id = s.id`,
    rateTarget: ['read committed', 0.5],
  },
  /** Saves a new parent with its children, and searches for obsolete children by a foreign key that has no index. */
  {
    name: 'children',
    setup: `CREATE TABLE albums (id serial PRIMARY KEY, name text);
      CREATE TABLE photos (id serial PRIMARY KEY, album_id int REFERENCES albums, file text)`,
    operation: inBlock(async (sql, { serial }) => {
      const name = `album ${serial}`;
      const album = await sql.value`INSERT INTO albums (name) VALUES (${name}) RETURNING id`;
      const [[front] = [], [back] = []] = await sql`INSERT INTO photos (album_id, file)
        VALUES (${album}, 'front.jpg'), ($1, 'back.jpg') RETURNING id`;
      await sql`SELECT id FROM photos WHERE album_id = ${album} AND id NOT IN (${front}, ${back})`;
    }),
    invariant: 'SELECT count(*) = 2 * (SELECT count(*) FROM albums) FROM photos',
    rateTarget: ['read committed', 0.5],
  },
  /** Producers append tasks, while consumers lock the oldest waiting task without an index and without SKIP LOCKED. */
  {
    name: 'claim',
    setup: `CREATE TABLE tasks (id serial PRIMARY KEY, pool text, status text DEFAULT 'waiting', starts int DEFAULT 0,
        queued_at timestamptz DEFAULT now());
      INSERT INTO tasks (pool) SELECT 'pool ' || i % 2 FROM generate_series(1, 50) i`,
    operation: (sql, call) =>
      call.client % 2 === 0
        ? sql`INSERT INTO tasks (pool) VALUES (${anyPool(call.random)})`
        : claimOldest(sql, call),
    invariant: "SELECT bool_and(starts = (status = 'started')::int) FROM tasks",
    rateTarget: ['read committed', 0.5],
  },
  /** Every transaction reads the same row through a unique index, and then increments it. */
  {
    name: 'slots',
    setup: `CREATE TABLE quotas (id int PRIMARY KEY, tag text UNIQUE, taken int);
      CREATE TABLE tickets (id serial PRIMARY KEY);
      INSERT INTO quotas VALUES (1, 'workers', 0)`,
    operation: inBlock(async (sql) => {
      const id = await sql.value`SELECT * FROM quotas WHERE tag IN (${'workers'})`;
      await sql`UPDATE quotas SET taken = taken + 1 WHERE id = ${id}`;
      await sql('INSERT INTO tickets DEFAULT VALUES');
    }),
    invariant: 'SELECT count(*) = (SELECT taken FROM quotas) FROM tickets',
    rateTarget: ['serializable', 1],
  },
  /** The application computes a row's new value from the one that it read. READ COMMITTED loses updates. */
  {
    name: 'stock',
    setup: `CREATE TABLE articles (id int PRIMARY KEY, on_hand int);
      CREATE TABLE shipments (id serial PRIMARY KEY, article_id int REFERENCES articles);
      INSERT INTO articles SELECT generate_series(1, 3), 1000000`,
    operation: inBlock(async (sql, { random }) => {
      const [id, onHand] = await sql.row`SELECT * FROM articles WHERE id = ${random.between(1, 3)}`;
      await sql`INSERT INTO shipments (article_id) VALUES (${id})`;
      await sql`UPDATE articles SET on_hand = ${Number(onHand) - 1} WHERE id = ${id}`;
    }),
    invariant: `SELECT bool_and(on_hand + (SELECT count(*) FROM shipments WHERE article_id = a.id) = 1000000)
      FROM articles a`,
    rateTarget: ['serializable', 1],
  },
  /** Appends to a list after reading its highest position. READ COMMITTED assigns a position twice. */
  {
    name: 'position',
    setup: `CREATE TABLE cards (id serial PRIMARY KEY, board int, rank int);
      CREATE INDEX ON cards (board, rank)`,
    operation: inBlock(async (sql, { random }) => {
      const board = random.between(1, 4);
      const highest =
        await sql.value`SELECT coalesce(max(rank), 0) FROM cards WHERE board = ${board}`;
      await sql`INSERT INTO cards (board, rank) VALUES (${board}, ${Number(highest) + 1})`;
    }),
    invariant: 'SELECT NOT EXISTS (SELECT FROM cards GROUP BY board, rank HAVING count(*) > 1)',
    rateTarget: ['serializable', 1],
  },
  /** A transaction reads a row that it never writes, while single statements keep updating that row. */
  {
    name: 'bystander',
    setup: `CREATE TABLE members (id int PRIMARY KEY, active_at timestamptz, pings int DEFAULT 0);
      CREATE TABLE visits (id serial PRIMARY KEY, member_id int REFERENCES members, pings int);
      INSERT INTO members (id) SELECT generate_series(1, 10)`,
    operation: (sql, call) =>
      call.random.next() < 0.5
        ? sql`UPDATE members SET active_at = now(), pings = pings + 1 WHERE id = ${call.random.between(1, 10)}`
        : recordVisit(sql, call),
    invariant:
      'SELECT NOT EXISTS (SELECT FROM visits v JOIN members m ON m.id = member_id WHERE v.pings > m.pings)',
  },
  /** Reads a post with its comment count, adds a comment and increments the count. Posts are Zipf-distributed. */
  {
    name: 'comment',
    setup: `CREATE TABLE authors (id bigint PRIMARY KEY, name text NOT NULL);
      CREATE TABLE posts (id bigint PRIMARY KEY, title text NOT NULL, replies int NOT NULL DEFAULT 0);
      CREATE TABLE comments (id bigint GENERATED BY DEFAULT AS IDENTITY PRIMARY KEY, post_id bigint REFERENCES posts,
        author_id bigint REFERENCES authors, content text, written_at timestamptz DEFAULT now());
      CREATE INDEX ON comments (post_id);
      CREATE INDEX ON comments (author_id);
      INSERT INTO authors SELECT i, 'author ' || i FROM generate_series(1, ${AUTHORS}) i;
      INSERT INTO posts SELECT i, 'title ' || i FROM generate_series(1, ${POSTS}) i`,
    operation: inBlock(async (sql, { random }) => {
      const author = random.between(1, AUTHORS);
      const post = 1 + popularity().next(random);
      await sql`SELECT id, name FROM authors WHERE id = ${author}`;
      await sql`SELECT id, title, replies FROM posts WHERE id = ${post}`;
      await sql`INSERT INTO comments (post_id, author_id, content)
        VALUES (${post}, ${author}, 'Thanks') RETURNING id`;
      await sql`UPDATE posts SET replies = replies + 1 WHERE id = ${post}`;
    }),
    invariant:
      'SELECT bool_and(replies = (SELECT count(*) FROM comments WHERE post_id = p.id)) FROM posts p',
    clients: 15,
  },
];
