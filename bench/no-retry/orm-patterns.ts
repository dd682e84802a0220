/** Patterns that follow the statements which Rails, Django, Prisma and Hibernate send for common model operations. */
import type { Value } from '../driver/database.ts';
import { sqlStateOf } from '../driver/database.ts';
import type { Pattern, Queries } from './pattern.ts';
import { inBlock } from './pattern.ts';

/** This many consecutive operations use the same new name, so that they race to create it. */
const RIVALS = 4;

async function getOrCreateLabel(sql: Queries, name: string): Promise<Value> {
  const find = () => sql.value`SELECT id, name FROM labels WHERE name = ${name} LIMIT 21`;
  const found = await find();
  if (found !== undefined) return found;
  await sql('SAVEPOINT create_label');
  try {
    const id = await sql.value`INSERT INTO labels (name) VALUES (${name}) RETURNING id`;
    await sql('RELEASE SAVEPOINT create_label');
    return id;
  } catch (error) {
    if (sqlStateOf(error) !== '23505') throw error;
    await sql('ROLLBACK TO SAVEPOINT create_label');
    return find();
  }
}

/** Loads two rows in either order and saves both with computed values. READ COMMITTED loses money, and deadlocks. */
export const transfer = (name: string, wallets: number): Pattern => ({
  name,
  setup: `CREATE TABLE wallets (id int PRIMARY KEY, balance int);
    INSERT INTO wallets SELECT generate_series(0, ${wallets - 1}), 1000`,
  operation: inBlock(async (sql, { random }) => {
    const from = random.between(0, wallets - 1);
    const to = (from + random.between(1, wallets - 1)) % wallets;
    const load = async (id: number): Promise<number> =>
      Number(await sql.value`SELECT balance FROM wallets WHERE id = ${id}`);
    const [source, target] = [await load(from), await load(to)];
    const amount = Math.min(source, random.between(1, 50));
    await sql`UPDATE wallets SET balance = ${source - amount} WHERE id = ${from}`;
    await sql`UPDATE wallets SET balance = ${target + amount} WHERE id = ${to}`;
  }),
  invariant: `SELECT sum(balance) = ${1000 * wallets} AND min(balance) >= 0 FROM wallets`,
});

export const ORM_PATTERNS: readonly Pattern[] = [
  /** Django's `get_or_create`: insert under a savepoint, and read again after a unique violation. */
  {
    name: 'get-or-create',
    setup: `CREATE TABLE labels (id serial PRIMARY KEY, name text UNIQUE);
      CREATE TABLE labelings (id serial PRIMARY KEY, label_id int NOT NULL REFERENCES labels, name text)`,
    operation: inBlock(async (sql, { serial }) => {
      const name = `label ${Math.floor(serial / RIVALS)}`;
      const label = await getOrCreateLabel(sql, name);
      await sql`INSERT INTO labelings (label_id, name) VALUES (${label}, ${name})`;
    }),
    invariant: `SELECT bool_and(l.name IS NOT DISTINCT FROM g.name)
      FROM labels l LEFT JOIN labelings g ON g.label_id = l.id`,
  },
  /** Rails' uniqueness validation, without a unique index behind it. READ COMMITTED stores duplicates. */
  {
    name: 'uniqueness',
    setup:
      'CREATE TABLE signups (id bigserial PRIMARY KEY, email text, created_at timestamptz DEFAULT now())',
    operation: inBlock(async (sql, { serial }) => {
      const email = `Person${Math.floor(serial / RIVALS)}@example.com`;
      const taken =
        await sql`SELECT 1 AS one FROM signups WHERE lower(email) = lower(${email}) LIMIT ${1}`;
      if (taken.length === 0) await sql`INSERT INTO signups (email) VALUES (${email}) RETURNING id`;
    }),
    invariant: 'SELECT count(*) = count(DISTINCT email) FROM signups',
  },
  /** Rails' counter cache: creating or destroying a child adjusts a count in the parent, which was loaded first. */
  {
    name: 'counter-cache',
    setup: `CREATE TABLE topics (id int PRIMARY KEY, title text, votes_count int);
      CREATE TABLE votes (id bigserial PRIMARY KEY, topic_id int REFERENCES topics);
      CREATE INDEX ON votes (topic_id);
      INSERT INTO topics SELECT i, 'topic ' || i FROM generate_series(1, 5) i`,
    operation: inBlock(async (sql, { random }) => {
      const topic =
        await sql.value`SELECT topics.* FROM topics WHERE id = ${random.between(1, 5)} LIMIT ${1}`;
      let change = 1;
      if (random.next() < 0.75)
        await sql`INSERT INTO votes (topic_id) VALUES (${topic}) RETURNING id`;
      else {
        const vote =
          await sql.value`SELECT votes.* FROM votes WHERE topic_id = ${topic} ORDER BY id LIMIT ${1}`;
        change = -(await sql`DELETE FROM votes WHERE id = ${vote} RETURNING id`).length;
      }
      await sql`UPDATE topics SET votes_count = coalesce(votes_count, 0) + ${change} WHERE id = ${topic}`;
    }),
    invariant: `SELECT bool_and(coalesce(votes_count, 0) = (SELECT count(*) FROM votes WHERE topic_id = t.id))
      FROM topics t`,
  },
  /** Rails' `touch: true`: saving a child loads its parent and updates the parent's timestamp. */
  {
    name: 'touch',
    setup: `CREATE TABLE projects (id int PRIMARY KEY, updated_at timestamptz DEFAULT now());
      CREATE TABLE issues (id int PRIMARY KEY, project_id int REFERENCES projects, subject text,
        updated_at timestamptz DEFAULT now());
      INSERT INTO projects (id) SELECT generate_series(0, 2);
      INSERT INTO issues (id, project_id) SELECT i, i % 3 FROM generate_series(1, 300) i`,
    operation: inBlock(async (sql, { serial, random }) => {
      const [id, project] =
        await sql.row`SELECT issues.* FROM issues WHERE id = ${random.between(1, 300)}`;
      await sql`UPDATE issues SET subject = ${`edit ${serial}`}, updated_at = now() WHERE id = ${id}`;
      await sql`SELECT projects.* FROM projects WHERE id = ${project}`;
      await sql`UPDATE projects SET updated_at = greatest(updated_at, now()) WHERE id = ${project}`;
    }),
    invariant:
      'SELECT bool_and(p.updated_at >= i.updated_at) FROM issues i JOIN projects p ON p.id = project_id',
  },
  /** Hibernate's version column. An update that finds a newer version changes no row, which is not a database error. */
  {
    name: 'version',
    setup: `CREATE TABLE pages (id int PRIMARY KEY, version int DEFAULT 0, content text);
      CREATE TABLE revisions (page_id int REFERENCES pages, version int, PRIMARY KEY (page_id, version));
      INSERT INTO pages (id) SELECT generate_series(1, 10)`,
    operation: inBlock(async (sql, { serial, random }) => {
      const [id, seen] =
        await sql.row`SELECT p.id, p.version, p.content FROM pages p WHERE p.id = ${random.between(1, 10)}`;
      const next = Number(seen) + 1;
      const text = `text ${serial}`;
      const updated = await sql`UPDATE pages SET content = ${text}, version = ${next}
        WHERE id = ${id} AND version = ${seen} RETURNING id`;
      if (updated.length > 0) await sql`INSERT INTO revisions VALUES (${id}, ${next})`;
    }),
    invariant:
      'SELECT bool_and(version = (SELECT count(*) FROM revisions WHERE page_id = p.id)) FROM pages p',
  },
  /** A trigger numbers each change of a row, by counting its earlier entries in a log that has no index. */
  {
    name: 'audit',
    setup: `CREATE TABLE prices (id int PRIMARY KEY, cents int);
      CREATE TABLE price_log (id bigserial PRIMARY KEY, price_id int, number int, old_cents int, new_cents int,
        logged_at timestamptz DEFAULT clock_timestamp());
      CREATE FUNCTION log_price() RETURNS trigger LANGUAGE plpgsql AS $$ BEGIN
        INSERT INTO price_log (price_id, number, old_cents, new_cents)
          SELECT NEW.id, count(*) + 1, OLD.cents, NEW.cents FROM price_log WHERE price_id = NEW.id;
        RETURN NULL;
      END $$;
      CREATE TRIGGER log_price AFTER UPDATE ON prices FOR EACH ROW EXECUTE FUNCTION log_price();
      INSERT INTO prices SELECT generate_series(1, 50), 0`,
    operation: inBlock(async (sql, { random }) => {
      const [id, cents] =
        await sql.row`SELECT id, cents FROM prices WHERE id = ${random.between(1, 50)}`;
      await sql`UPDATE prices SET cents = ${Number(cents) + 1} WHERE id = ${id}`;
    }),
    invariant: 'SELECT bool_and(new_cents = number AND old_cents = number - 1) FROM price_log',
  },
  /** The client receives values from volatile defaults and stores them elsewhere, while a count's input changes. */
  {
    name: 'defaults',
    setup: `CREATE TABLE tokens (id uuid PRIMARY KEY DEFAULT gen_random_uuid(), number bigserial, owner int,
        secret text DEFAULT md5(random()::text), issued_at timestamptz DEFAULT clock_timestamp());
      CREATE INDEX ON tokens (owner);
      CREATE TABLE mails (token_id uuid PRIMARY KEY REFERENCES tokens, number bigint, secret text, issued_at text)`,
    operation: inBlock(async (sql, { random }) => {
      const owner = random.between(1, 20);
      await sql`SELECT count(*) < 100000 FROM tokens WHERE owner = ${owner}`;
      const token =
        await sql.row`INSERT INTO tokens (owner) VALUES (${owner}) RETURNING id, number, secret, issued_at::text`;
      await sql('INSERT INTO mails VALUES ($1, $2, $3, $4)', ...token);
    }),
    invariant: `SELECT count(*) = (SELECT count(*) FROM tokens) FROM tokens t JOIN mails m
      ON (m.token_id, m.number, m.secret, m.issued_at) = (t.id, t.number, t.secret, t.issued_at::text)`,
  },
  /** Adds a leaf to a nested set, which shifts the bounds of other nodes. READ COMMITTED corrupts the tree. */
  {
    name: 'nested-set',
    setup: `CREATE TABLE folders (id serial PRIMARY KEY, tree int, lft int, rgt int);
      CREATE INDEX ON folders (tree);
      INSERT INTO folders (tree, lft, rgt) SELECT generate_series(1, 40), 1, 2`,
    operation: inBlock(async (sql, { random }) => {
      const tree = random.between(1, 40);
      const nodes = await sql`SELECT rgt FROM folders WHERE tree = ${tree} ORDER BY id LIMIT 3`;
      const edge = nodes[random.between(0, nodes.length - 1)]?.[0];
      await sql`UPDATE folders SET lft = CASE WHEN lft > ${edge} THEN lft + 2 ELSE lft END, rgt = rgt + 2
        WHERE tree = ${tree} AND rgt >= $1`;
      await sql`INSERT INTO folders (tree, lft, rgt) VALUES (${tree}, ${edge}, ${Number(edge) + 1})`;
    }),
    invariant: `SELECT NOT EXISTS (
      SELECT FROM (SELECT tree, lft AS bound FROM folders UNION ALL SELECT tree, rgt FROM folders) b
      GROUP BY tree HAVING count(DISTINCT bound) <> count(*) OR max(bound) <> count(*))`,
  },
  transfer('transfer', 100),
  /** Prisma's nested create: loads three products at once, writes an order with its lines, and reads the order back. */
  {
    name: 'cart',
    setup: `CREATE TABLE goods (id int PRIMARY KEY, price int, sold int DEFAULT 0);
      CREATE TABLE carts (id serial PRIMARY KEY, total int);
      CREATE TABLE cart_lines (id serial PRIMARY KEY, cart_id int REFERENCES carts, good_id int REFERENCES goods);
      INSERT INTO goods SELECT i, 10 * i FROM generate_series(1, 60) i`,
    operation: inBlock(async (sql, { random }) => {
      const [a, b, c] = [0, 20, 40].map((offset) => offset + random.between(1, 20));
      const goods =
        await sql`SELECT id, price, sold FROM goods WHERE id IN (${a}, ${b}, ${c}) ORDER BY id`;
      const total = goods.reduce((sum, [, price]) => sum + Number(price), 0);
      const id = await sql.value`INSERT INTO carts (total) VALUES (${total}) RETURNING id`;
      await sql`INSERT INTO cart_lines (cart_id, good_id) VALUES (${id}, ${a}), ($1, ${b}), ($1, ${c})`;
      for (const good of [a, b, c]) await sql`UPDATE goods SET sold = sold + 1 WHERE id = ${good}`;
      await sql`SELECT id, good_id FROM cart_lines WHERE cart_id IN (${id})`;
    }),
    invariant: `SELECT sum(sold) = 3 * (SELECT count(*) FROM carts)
      AND sum(sold * price) = (SELECT sum(total) FROM carts) FROM goods`,
  },
  /** A join with an aggregate checks the free seats before an insert. READ COMMITTED overbooks. */
  {
    name: 'booking',
    setup: `CREATE TABLE rooms (id int PRIMARY KEY, seats int);
      CREATE TABLE bookings (id serial PRIMARY KEY, room_id int REFERENCES rooms, day int, seats int);
      CREATE INDEX ON bookings (room_id, day);
      INSERT INTO rooms SELECT generate_series(1, 4), 10`,
    operation: inBlock(async (sql, { serial, random }) => {
      const [room, seats] = [random.between(1, 4), random.between(1, 3)];
      const day = Math.floor(serial / 32);
      const free = await sql.value`SELECT r.seats - coalesce(sum(b.seats), 0) FROM rooms r
        LEFT JOIN bookings b ON b.room_id = r.id AND b.day = ${day} WHERE r.id = ${room} GROUP BY r.seats`;
      if (Number(free) < seats) return;
      await sql`INSERT INTO bookings (room_id, day, seats) VALUES (${room}, ${day}, ${seats})`;
    }),
    invariant:
      'SELECT NOT EXISTS (SELECT FROM bookings GROUP BY room_id, day HAVING sum(seats) > 10)',
  },
  /** Inserts a child first, and then stores the sum of all children in the parent. READ COMMITTED stores stale sums. */
  {
    name: 'rollup',
    setup: `CREATE TABLE invoices (id int PRIMARY KEY, total int DEFAULT 0);
      CREATE TABLE charges (id serial PRIMARY KEY, invoice_id int REFERENCES invoices, amount int);
      CREATE INDEX ON charges (invoice_id);
      INSERT INTO invoices (id) SELECT generate_series(1, 20)`,
    operation: inBlock(async (sql, { random }) => {
      const id = random.between(1, 20);
      await sql`INSERT INTO charges (invoice_id, amount) VALUES (${id}, ${random.between(1, 99)}) RETURNING id`;
      const total = await sql.value`SELECT sum(amount) FROM charges WHERE invoice_id = ${id}`;
      await sql`UPDATE invoices SET total = ${total} WHERE id = ${id}`;
    }),
    invariant: `SELECT bool_and(total = (SELECT coalesce(sum(amount), 0) FROM charges WHERE invoice_id = i.id))
      FROM invoices i`,
  },
  /** Hibernate's update of a collection: deletes all of an owner's rows and inserts the new ones. */
  {
    name: 'collection',
    setup: `CREATE TABLE staff (id int PRIMARY KEY, name text);
      CREATE TABLE staff_roles (staff_id int REFERENCES staff, role text);
      INSERT INTO staff SELECT i, 'employee ' || i FROM generate_series(1, 30) i`,
    operation: inBlock(async (sql, { serial, random }) => {
      const id = await sql.value`SELECT s.id, s.name, r.role FROM staff s
        LEFT JOIN staff_roles r ON r.staff_id = s.id WHERE s.id = ${random.between(1, 30)}`;
      await sql`DELETE FROM staff_roles WHERE staff_id = ${id}`;
      for (const role of ['reader', 'editor'])
        await sql`INSERT INTO staff_roles VALUES (${id}, ${`${role} ${serial}`})`;
    }),
    invariant: 'SELECT NOT EXISTS (SELECT FROM staff_roles GROUP BY staff_id HAVING count(*) <> 2)',
  },
];
