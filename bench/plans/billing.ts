/**
 * A multi-tenant billing service with integer keys, partitions and row security. Its statements imitate those of Rails,
 * Django, Hibernate and PostgREST. Tenant 1 and account 1 are much larger than the others.
 */
import { numbered } from '../workloads/support.ts';
import type { Application } from './application.ts';
import { EXPIRES_AT, createdAt, fill, listQuery, query, skewed } from './application.ts';
import type { Query } from './execution.ts';

function setUp(rows: number): string[] {
  const [tenants, accounts, invoices] = [rows >> 6, rows >> 3, rows >> 1];
  const tenantOf = (account: string): string =>
    `CASE WHEN ${account} % 4 = 1 THEN 1 ELSE 1 + ${account} / 4 % ${tenants} END`;
  const account = skewed(accounts);
  return [
    'CREATE TABLE tenants (id bigint PRIMARY KEY, subdomain varchar NOT NULL UNIQUE)',
    'CREATE TABLE plans (id int PRIMARY KEY, name varchar NOT NULL, cents int NOT NULL)',
    `CREATE TABLE accounts (id bigint PRIMARY KEY, tenant_id bigint NOT NULL REFERENCES tenants, parent_id bigint,
      email varchar(254) NOT NULL, UNIQUE (tenant_id, email))`,
    `CREATE TABLE subscriptions (id int PRIMARY KEY, account_id int NOT NULL UNIQUE REFERENCES accounts,
      plan_id int NOT NULL REFERENCES plans, renews_at timestamp(6) NOT NULL)`,
    `CREATE TABLE invoices (id bigint PRIMARY KEY, tenant_id bigint NOT NULL REFERENCES tenants,
      account_id bigint NOT NULL REFERENCES accounts, state varchar NOT NULL, cents int NOT NULL, issued_on date NOT NULL)`,
    `CREATE TABLE charges (id bigint PRIMARY KEY, invoice_id bigint NOT NULL REFERENCES invoices,
      plan_id int REFERENCES plans, cents int NOT NULL)`,
    `CREATE TABLE payments (id bigint PRIMARY KEY, invoice_id bigint NOT NULL REFERENCES invoices, cents int NOT NULL,
      details jsonb NOT NULL, paid_at timestamptz NOT NULL)`,
    `CREATE TABLE audits (id bigint, subject_type varchar NOT NULL, subject_id bigint NOT NULL, created_at timestamp(6),
      PRIMARY KEY (created_at, id)) PARTITION BY RANGE (created_at)`,
    "CREATE TABLE audits_old PARTITION OF audits FOR VALUES FROM (MINVALUE) TO ('2024-06-25')",
    "CREATE TABLE audits_new PARTITION OF audits FOR VALUES FROM ('2024-06-25') TO (MAXVALUE)",
    ...[
      'accounts (parent_id)',
      'accounts (upper(email))',
      'subscriptions (renews_at)',
      'invoices (tenant_id, issued_on)',
      'invoices (account_id)',
      'invoices (issued_on)',
      'invoices (state)',
      'charges (invoice_id)',
      'payments (invoice_id)',
      'payments (paid_at)',
      "payments ((details ->> 'reference'))",
      'audits (subject_type, subject_id)',
    ].map((index) => `CREATE INDEX ON ${index}`),
    fill('tenants', tenants, "i, 'tenant' || i"),
    fill('plans', 8, "i, 'Plan ' || i, 500 * i"),
    fill(
      'accounts',
      accounts,
      `i, ${tenantOf('i')}, CASE WHEN i % 4 > 0 THEN nullif(i - 1, 0) END, 'payer' || i || '@example.com'`,
    ),
    fill('subscriptions', accounts - 10, `i, i + 5, ${skewed(8)}, ${EXPIRES_AT}`),
    fill(
      'invoices',
      invoices,
      `i, ${tenantOf(account)}, ${account},
        CASE WHEN i % ${invoices >> 4} = 0 THEN 'disputed' WHEN i % 2 = 0 THEN 'paid' ELSE 'open' END,
        100 + i * 71 % 9000, ${createdAt(invoices)}`,
    ),
    fill('charges', rows, `i, 1 + i * 31 % ${invoices}, nullif(i % 9, 0), 50 + i % 700`),
    fill(
      'payments',
      invoices >> 1,
      `i, 2 * i, 100 + i * 142 % 9000, jsonb_build_object('reference', 'ref' || i), ${createdAt(invoices >> 1)}`,
    ),
    fill(
      'audits',
      invoices,
      `i, CASE WHEN i % 3 = 0 THEN 'Account' ELSE 'Invoice' END, ${account}, ${createdAt(invoices)}`,
    ),
    `CREATE VIEW balances AS SELECT i.*,
      i.cents - coalesce((SELECT sum(p.cents) FROM payments p WHERE p.invoice_id = i.id), 0) AS due FROM invoices i`,
    "CREATE VIEW open_invoices WITH (security_barrier) AS SELECT * FROM invoices WHERE state = 'open'",
    `CREATE FUNCTION claim(name text) RETURNS bigint LANGUAGE sql STABLE
      AS $$ SELECT current_setting('request.' || name)::bigint $$`,
    `CREATE FUNCTION invoices_of(tenant bigint) RETURNS SETOF invoices LANGUAGE sql STABLE
      AS $$ SELECT * FROM invoices WHERE tenant_id = tenant $$`,
    `CREATE FUNCTION invoiced(tenant bigint, account bigint) RETURNS bigint LANGUAGE plpgsql STABLE AS $$ BEGIN
      RETURN (SELECT sum(cents) FROM invoices
        WHERE (tenant IS NULL OR tenant_id = tenant) AND (account IS NULL OR account_id = account)); END $$`,
    'DO $$ BEGIN CREATE ROLE billing_user; EXCEPTION WHEN duplicate_object THEN NULL; END $$',
    `GRANT USAGE ON SCHEMA billing_${rows} TO billing_user`,
    'GRANT SELECT ON accounts, invoices, charges TO billing_user',
    'ALTER TABLE invoices ENABLE ROW LEVEL SECURITY',
    'ALTER TABLE charges ENABLE ROW LEVEL SECURITY',
    "CREATE POLICY staff ON invoices USING (tenant_id = (SELECT claim('tenant')))",
    "CREATE POLICY payer ON invoices USING (account_id = (SELECT claim('account')))",
    'CREATE POLICY inherited ON charges USING (EXISTS (SELECT FROM invoices i WHERE i.id = invoice_id))',
    'ANALYZE tenants, plans, accounts, subscriptions, invoices, charges, payments, audits',
  ];
}

const ids = (count: number): string[] => [...numbered(0, count, (i) => String(2 + 2 * i))];

const RAILS = {
  'validate-unique': query(
    'SELECT 1 AS one FROM accounts WHERE email = $1 AND tenant_id = $2 LIMIT $3',
    'payer5@example.com',
    1,
    1,
  ),
  preload: query(`SELECT * FROM charges WHERE invoice_id IN (${ids(100).join(', ')})`),
  'preload-polymorphic': listQuery(
    "SELECT * FROM audits WHERE subject_type = 'Invoice' AND subject_id IN (...)",
    ids(25),
  ),
  'has-many-through': query(
    `SELECT p.* FROM payments p JOIN invoices i ON p.invoice_id = i.id WHERE i.account_id = $1`,
    43,
  ),
  'last-of-small-tenant': query(
    'SELECT * FROM invoices WHERE tenant_id = $1 ORDER BY id DESC LIMIT $2',
    9,
    10,
  ),
  'last-of-large-tenant': query(
    'SELECT * FROM invoices WHERE tenant_id = $1 ORDER BY id DESC LIMIT $2',
    1,
    10,
  ),
  'find-in-batches': query(
    'SELECT * FROM invoices WHERE state = $1 AND id > $2 ORDER BY id LIMIT $3',
    'open',
    300,
    100,
  ),
  'rare-state': query(
    'SELECT i.id, a.email FROM invoices i JOIN accounts a ON a.id = i.account_id WHERE i.state = $1',
    'disputed',
  ),
  'where-missing': query(
    `SELECT i.* FROM invoices i LEFT JOIN payments p ON p.invoice_id = i.id
      WHERE p.id IS NULL ORDER BY i.id DESC LIMIT $1`,
    20,
  ),
  'group-count': listQuery(
    'SELECT count(*), account_id FROM invoices WHERE account_id IN (...) GROUP BY account_id',
    ids(30),
  ),
  'claim-renewals':
    query(`UPDATE subscriptions SET renews_at = renews_at + interval '1 month' WHERE id IN (
      SELECT id FROM subscriptions WHERE renews_at <= now() ORDER BY renews_at LIMIT 25 FOR UPDATE SKIP LOCKED) RETURNING id`),
  'recent-audits': query('SELECT * FROM audits ORDER BY created_at DESC LIMIT $1', 20),
  'audits-since': query(
    'SELECT subject_type, count(*) FROM audits WHERE created_at > $1::timestamptz GROUP BY 1',
    '2024-06-29',
  ),
};

const DJANGO = {
  iexact: query(
    "SELECT * FROM accounts WHERE upper(email::text) = upper('Payer42@example.com') LIMIT 21",
  ),
  'select-related':
    query(`SELECT c.id, i.state, a.email, p.name FROM charges c JOIN invoices i ON c.invoice_id = i.id
      JOIN accounts a ON i.account_id = a.id LEFT JOIN plans p ON c.plan_id = p.id ORDER BY c.id DESC LIMIT 50`),
  'admin-list': query(
    'SELECT * FROM invoices WHERE tenant_id = 1 ORDER BY issued_on DESC, id DESC LIMIT 25 OFFSET 25',
  ),
  'date-hierarchy': query(
    'SELECT min(issued_on), max(issued_on) FROM invoices WHERE tenant_id = 1',
  ),
  'annotate-sum':
    query(`SELECT i.*, sum(c.cents) FROM invoices i LEFT JOIN charges c ON i.id = c.invoice_id
      WHERE i.state = 'open' GROUP BY i.id HAVING sum(c.cents) > 300 ORDER BY i.id LIMIT 20`),
  'annotate-subquery': query(`SELECT a.id, (SELECT u.cents FROM invoices u WHERE u.account_id = a.id
      ORDER BY u.issued_on DESC, u.id LIMIT 1) FROM accounts a ORDER BY a.id DESC LIMIT 30`),
  'annotate-exists':
    query(`SELECT a.id, EXISTS (SELECT 1 FROM payments p JOIN invoices u ON p.invoice_id = u.id
      WHERE u.account_id = a.id LIMIT 1) FROM accounts a WHERE a.tenant_id = 9`),
  'distinct-filter':
    query(`SELECT DISTINCT a.* FROM accounts a JOIN invoices i ON a.id = i.account_id
      WHERE i.cents > 2000 ORDER BY a.id DESC LIMIT 20`),
  'sliced-prefetch':
    query(`SELECT * FROM (SELECT i.*, row_number() OVER (PARTITION BY account_id ORDER BY id DESC) AS n
      FROM invoices i WHERE account_id IN (${ids(20).join(', ')})) qualify WHERE n <= 2 ORDER BY id DESC`),
  'json-key': query(
    `SELECT i.* FROM invoices i JOIN payments p ON i.id = p.invoice_id WHERE p.details ->> 'reference' = 'ref42'`,
  ),
  'calendar-report':
    query(`SELECT d::date, sum(p.cents) FROM generate_series(timestamptz '2024-06-28', '2024-06-30', '1 day') d
      LEFT JOIN payments p ON p.paid_at >= d AND p.paid_at < d + interval '1 day' GROUP BY 1 ORDER BY 1`),
  'delete-related': query(`DELETE FROM charges WHERE id IN (SELECT c.id FROM charges c
      JOIN invoices i ON c.invoice_id = i.id WHERE i.account_id = 42) RETURNING id`),
  'bulk-create':
    query(`INSERT INTO charges SELECT -n, n, 1 + n % 8, 100 FROM unnest('{${ids(60).join()}}'::bigint[]) n
      RETURNING id`),
};

const HIBERNATE = {
  'batch-fetch': query(
    'SELECT * FROM subscriptions WHERE account_id = ANY ($1::bigint[])',
    `{${ids(32).join()},NULL}`,
  ),
  'join-fetch': query(
    `SELECT a.email, t.subdomain, p.name, up.email, i.id, c.cents FROM accounts a
      JOIN tenants t ON t.id = a.tenant_id LEFT JOIN (subscriptions s JOIN plans p ON p.id = s.plan_id) ON a.id = s.account_id
      LEFT JOIN accounts up ON up.id = a.parent_id LEFT JOIN invoices i ON a.id = i.account_id
      LEFT JOIN charges c ON i.id = c.invoice_id WHERE a.id = $1::bigint`,
    42,
  ),
  'subselect-fetch': query(
    `SELECT * FROM charges WHERE invoice_id IN (SELECT i.id FROM invoices i, tenants t
      WHERE t.id = i.tenant_id AND t.subdomain = $1::varchar)`,
    'tenant9',
  ),
  'optional-filters': query(
    `SELECT * FROM invoices WHERE ($1::bigint IS NULL OR account_id = $1)
      AND ($2::varchar IS NULL OR state = $2) ORDER BY id FETCH FIRST $3 ROWS ONLY`,
    42,
    null,
    20,
  ),
  'composite-ids': query(
    'SELECT * FROM accounts WHERE (tenant_id, email) IN (($1, $2), ($3, $4))',
    1,
    'payer5@example.com',
    3,
    'payer8@example.com',
  ),
  'keyset-scroll': query(
    `SELECT * FROM invoices WHERE (issued_on, id) < ($1::date, $2::bigint)
      ORDER BY issued_on DESC, id DESC FETCH FIRST 20 ROWS ONLY`,
    '2024-06-20',
    500,
  ),
  'date-against-timestamp': query(
    'SELECT state, sum(cents) FROM invoices WHERE issued_on >= $1::timestamp GROUP BY 1',
    '2024-06-28 12:00',
  ),
  'table-per-class': query(
    `SELECT e.* FROM invoices i JOIN (SELECT id, invoice_id, cents, 1 AS clazz FROM charges
      UNION ALL SELECT id, invoice_id, cents, 2 FROM payments) e ON i.id = e.invoice_id WHERE i.account_id = $1`,
    43,
  ),
  'greatest-per-group': query(
    `SELECT * FROM invoices i WHERE i.tenant_id = $1
      AND i.id = (SELECT max(j.id) FROM invoices j WHERE j.account_id = i.account_id)`,
    9,
  ),
  'self-or-children': query(
    `SELECT i.id FROM accounts a JOIN accounts b ON b.id = a.id OR b.parent_id = a.id
      JOIN invoices i ON i.account_id = b.id WHERE a.id = $1`,
    42,
  ),
  'account-tree': query(
    `WITH RECURSIVE tree (id) AS (SELECT $1::bigint UNION ALL
      SELECT a.id FROM accounts a JOIN tree ON a.parent_id = tree.id)
      SELECT sum(cents) FROM invoices i JOIN tree ON tree.id = i.account_id`,
    40,
  ),
  'numbered-page': query(
    `SELECT * FROM (SELECT p.id, row_number() OVER (ORDER BY paid_at DESC) AS n FROM payments p) r
      WHERE n <= $1 AND n > $2 ORDER BY n`,
    40,
    20,
  ),
};

/** Wraps a query in PostgREST's envelope. */
function request(source: string, ...values: (string | number)[]): Query {
  const body = "count(t), coalesce(jsonb_agg(t ORDER BY t.id), '[]')";
  return query(
    `WITH source AS (${source}) SELECT ${body} FROM (SELECT * FROM source) t`,
    ...values,
  );
}

function asUser(statement: Query): Query {
  const before =
    'SET LOCAL ROLE billing_user; SET LOCAL request.tenant = 9; SET LOCAL request.account = 42';
  return { ...statement, before };
}

const POSTGREST = {
  'embed-parent': request(
    `SELECT i.id, to_jsonb(a) AS account FROM invoices i
      LEFT JOIN LATERAL (SELECT email FROM accounts WHERE id = i.account_id) a ON true ORDER BY i.id DESC LIMIT $1`,
    30,
  ),
  'embed-children': request(
    `SELECT i.id, e.charges FROM invoices i LEFT JOIN LATERAL (
      SELECT jsonb_agg(c ORDER BY c.id) AS charges FROM (SELECT id, cents FROM charges WHERE invoice_id = i.id) c) e ON true
      WHERE i.tenant_id = $1`,
    9,
  ),
  'embed-inner': request(
    `SELECT c.id, to_jsonb(i) AS invoice FROM charges c
      JOIN LATERAL (SELECT state FROM invoices WHERE account_id = $1 AND id = c.invoice_id) i ON true`,
    42,
  ),
  'computed-view': request(
    'SELECT id, due FROM balances WHERE due > $1 ORDER BY id DESC LIMIT 15',
    0,
  ),
  'computed-view-join': request(
    'SELECT b.id, b.due FROM accounts a JOIN balances b ON b.account_id = a.id WHERE a.parent_id = $1',
    42,
  ),
  'barrier-view': request('SELECT * FROM open_invoices WHERE account_id = $1', 42),
  'function-filter': request('SELECT * FROM invoices_of($1) WHERE account_id = $2', 1, 41),
  'function-page': request('SELECT * FROM invoices_of($1) ORDER BY issued_on DESC, id LIMIT 10', 1),
  'function-optional': query('SELECT invoiced(NULL, $1)', 42),
  'policy-list': asUser(request('SELECT * FROM invoices')),
  'policy-join': asUser(
    request(
      'SELECT c.* FROM invoices i JOIN charges c ON c.invoice_id = i.id WHERE i.account_id = $1',
      42,
    ),
  ),
  'upsert-json': query(
    `INSERT INTO subscriptions SELECT id, account_id, 2, '2200-01-01'
      FROM json_to_recordset($1) AS body (id int, account_id int)
      ON CONFLICT (account_id) DO UPDATE SET plan_id = excluded.plan_id RETURNING id`,
    JSON.stringify(ids(30).map((id) => ({ id: `-${id}`, account_id: id }))),
  ),
};

export const BILLING: Application = {
  name: 'billing',
  setUp,
  splits: (rows) => ({
    accounts: rows >> 4,
    subscriptions: rows >> 4,
    invoices: rows >> 2,
    charges: rows >> 1,
    payments: rows >> 3,
  }),
  statements: { ...RAILS, ...DJANGO, ...HIBERNATE, ...POSTGREST },
};
