/** A shop with `varchar` and `uuid` keys. Its statements imitate those of Prisma, TypeORM and Drizzle. */
import { createHash } from 'node:crypto';
import { numbered } from '../workloads/support.ts';
import type { Application } from './application.ts';
import { EXPIRES_AT, createdAt, fill, listQuery, query, skewed } from './application.ts';

function setUp(rows: number): string[] {
  const [customers, products, orders] = [rows >> 3, rows >> 3, rows >> 1];
  return [
    'CREATE TABLE categories (id varchar(30) PRIMARY KEY, parent_id varchar(30), name text NOT NULL)',
    `CREATE TABLE customers (id varchar(30) PRIMARY KEY, email varchar(255) NOT NULL, phone varchar(20) UNIQUE,
      name text NOT NULL, created_at timestamp(3) NOT NULL)`,
    `CREATE TABLE products (id varchar(30) PRIMARY KEY, category_id varchar(30) NOT NULL REFERENCES categories,
      slug varchar(80) NOT NULL UNIQUE, price numeric(10, 2) NOT NULL, stock int NOT NULL, deleted_at timestamp(3))`,
    `CREATE TABLE favorites (customer_id varchar(30) REFERENCES customers, product_id varchar(30) REFERENCES products,
      PRIMARY KEY (customer_id, product_id))`,
    `CREATE TABLE orders (id uuid PRIMARY KEY, number int NOT NULL UNIQUE,
      customer_id varchar(30) NOT NULL REFERENCES customers, status varchar(12) NOT NULL,
      total numeric(10, 2) NOT NULL, created_at timestamp(3) NOT NULL)`,
    `CREATE TABLE lines (id int PRIMARY KEY, order_id uuid NOT NULL REFERENCES orders ON DELETE CASCADE,
      product_id varchar(30) NOT NULL REFERENCES products, quantity int NOT NULL)`,
    `CREATE TABLE reviews (id int PRIMARY KEY, product_id varchar(30) NOT NULL REFERENCES products,
      customer_id varchar(30) REFERENCES customers, stars smallint NOT NULL, created_at timestamp(3) NOT NULL)`,
    'CREATE TABLE carts (id uuid PRIMARY KEY, product_ids varchar(30)[] NOT NULL, expires_at timestamp(3) NOT NULL)',
    'CREATE UNIQUE INDEX ON customers (lower(email))',
    ...[
      'categories (parent_id)',
      'customers (created_at)',
      'products (category_id, price)',
      'products (price)',
      'favorites (product_id)',
      'orders (customer_id, created_at)',
      'orders (created_at)',
      "orders (number) WHERE status = 'pending'",
      'lines (order_id)',
      'lines (product_id)',
      'reviews (product_id)',
      'reviews (customer_id)',
      'reviews (created_at)',
      'carts (expires_at)',
    ].map((index) => `CREATE INDEX ON ${index}`),
    fill('categories', 60, "'k' || i, 'k' || nullif(i / 4, 0), 'Category ' || i"),
    fill(
      'customers',
      customers,
      `'c' || i, 'Buyer' || i || '@example.com', CASE WHEN i % 3 > 0 THEN '555-' || i END, 'Buyer ' || i,
        ${createdAt(customers)}`,
    ),
    fill(
      'products',
      products,
      `'p' || i, 'k' || ${skewed(60)}, 'product-' || i, 1 + i * 613 % 50000 / 100.0, i % 40,
        CASE WHEN i % 25 = 0 THEN timestamp '2024-01-01' END`,
    ),
    `${fill('favorites', rows >> 2, `'c' || (i + 1) / 2 % ${customers} + 1, 'p' || ${skewed(products)}`)} ON CONFLICT DO NOTHING`,
    fill(
      'orders',
      orders,
      `md5(i::text)::uuid, i, 'c' || ${skewed(customers)},
        CASE WHEN i > ${orders - 30} THEN 'pending' WHEN i % 19 = 0 THEN 'returned' ELSE 'delivered' END,
        5 + i * 37 % 400, ${createdAt(orders)}`,
    ),
    fill(
      'lines',
      rows,
      `i, md5((1 + i % ${orders})::text)::uuid, 'p' || ${skewed(products - 7)}, 1 + i % 4`,
    ),
    fill(
      'reviews',
      rows >> 2,
      `i, 'p' || ${skewed(products >> 1)}, CASE WHEN i % 9 > 0 THEN 'c' || 1 + i % ${customers} END, 1 + i * i % 11 % 5,
        ${createdAt(rows >> 2)}`,
    ),
    fill(
      'carts',
      rows >> 2,
      `md5(i::text)::uuid, ARRAY['p' || 1 + i % 90, 'p' || 1 + i % 7], ${EXPIRES_AT}`,
    ),
    `CREATE VIEW order_summaries AS SELECT o.*, c.name, lower(c.email) AS email
      FROM orders o LEFT JOIN customers c ON c.id = o.customer_id`,
    'CREATE VIEW ratings AS SELECT product_id, count(*) AS votes, sum(stars) AS stars FROM reviews GROUP BY product_id',
    `CREATE VIEW activity AS SELECT 'order' AS kind, number, customer_id, created_at FROM orders
      UNION ALL SELECT 'review', id, customer_id, created_at FROM reviews`,
    'ANALYZE categories, customers, products, favorites, orders, lines, reviews, carts',
  ];
}

const uuid = (number: number): string => createHash('md5').update(String(number)).digest('hex');
const keys = (prefix: string, count: number): string[] => [
  ...numbered(0, count, (i) => `${prefix}${2 + 2 * i}`),
];
const ORDER_IDS = [...numbered(0, 50, (i) => uuid(1 + 3 * i))];

const PRISMA = {
  'find-unique': query(
    'SELECT * FROM products WHERE (slug = $1 AND 1=1) LIMIT $2 OFFSET $3',
    'product-42',
    1,
    0,
  ),
  'include-parents': listQuery('SELECT * FROM products WHERE id IN (...) OFFSET 0', keys('p', 50)),
  'include-children': listQuery('SELECT * FROM lines WHERE order_id IN (...) OFFSET 0', ORDER_IDS),
  'include-sorted': listQuery(
    'SELECT * FROM orders WHERE customer_id IN (...) ORDER BY created_at DESC',
    keys('c', 30),
  ),
  'include-links': listQuery('SELECT * FROM favorites WHERE customer_id IN (...)', keys('c', 40)),
  'bigint-list': listQuery(
    'SELECT * FROM orders WHERE number IN (...)',
    [3, 141, 592, 653],
    '::bigint',
  ),
  'cursor-page': query(
    `SELECT * FROM orders WHERE created_at <= (SELECT created_at FROM orders WHERE id = $1)
      ORDER BY created_at DESC LIMIT $2 OFFSET $3`,
    uuid(700),
    20,
    1,
  ),
  'count-subquery': query(
    'SELECT count(*) FROM (SELECT id FROM orders WHERE customer_id = $1 OFFSET $2) sub',
    'c42',
    0,
  ),
  'relation-count': query(
    `SELECT p.id, coalesce(a.n, 0) FROM products p
      LEFT JOIN (SELECT product_id, count(*) AS n FROM reviews WHERE 1=1 GROUP BY product_id) a ON p.id = a.product_id
      WHERE p.id = $1`,
    'p42',
  ),
  'relation-is': query(
    `SELECT o.* FROM orders o LEFT JOIN customers j ON j.id = o.customer_id
      WHERE j.phone = $1 AND j.id IS NOT NULL`,
    '555-43',
  ),
  'relation-some': query(
    `SELECT * FROM customers c WHERE c.id IN (SELECT o.customer_id FROM orders o
      WHERE o.id IN (SELECT order_id FROM lines WHERE product_id = $1 AND order_id IS NOT NULL))`,
    'p42',
  ),
  'relation-none': query(
    `SELECT * FROM products p WHERE NOT EXISTS (SELECT 1 FROM reviews r WHERE r.product_id = p.id)
      ORDER BY price, id LIMIT $1`,
    10,
  ),
  'relation-every': query(
    `SELECT number FROM orders o WHERE customer_id = $1 AND NOT EXISTS (SELECT 1 FROM lines l
      LEFT JOIN products p ON p.id = l.product_id WHERE NOT (p.stock > 0 AND p.id IS NOT NULL) AND l.order_id = o.id)`,
    'c42',
  ),
  'order-by-relation': query(
    `SELECT l.* FROM lines l JOIN orders o ON o.id = l.order_id
      ORDER BY o.created_at DESC, l.id LIMIT $1`,
    20,
  ),
  'compound-keys': query(
    `SELECT * FROM favorites
      WHERE (customer_id = $1 AND product_id = $2) OR (customer_id = $3 AND product_id = $4)`,
    'c5',
    'p1',
    'c8',
    'p1',
  ),
  'update-many': query(
    "UPDATE orders SET status = 'held' WHERE created_at > $1 RETURNING number",
    '2024-06-30 12:00',
  ),
  'delete-cascade': listQuery('DELETE FROM orders WHERE id IN (...) RETURNING number', ORDER_IDS),
};

const TYPEORM = {
  'eager-relations': query(
    `SELECT o.number, c.name, l.quantity, p.slug, k.name FROM orders o
      LEFT JOIN customers c ON c.id = o.customer_id LEFT JOIN lines l ON l.order_id = o.id
      LEFT JOIN products p ON p.id = l.product_id AND p.deleted_at IS NULL
      LEFT JOIN categories k ON k.id = p.category_id WHERE o.id = $1`,
    uuid(42),
  ),
  'distinct-page':
    query(`SELECT DISTINCT d.id, d.created_at FROM (SELECT o.*, l.quantity FROM orders o
      LEFT JOIN lines l ON l.order_id = o.id) d ORDER BY d.created_at DESC, d.id LIMIT 20`),
  'page-entities': listQuery(
    `SELECT o.*, l.* FROM orders o LEFT JOIN lines l ON l.order_id = o.id
      WHERE o.id IN (...) ORDER BY o.created_at DESC, l.id`,
    ORDER_IDS.slice(0, 20),
  ),
  'count-with-joins': query(
    `SELECT count(DISTINCT r.id) FROM reviews r LEFT JOIN customers c ON c.id = r.customer_id
      LEFT JOIN products p ON p.id = r.product_id WHERE r.created_at >= $1`,
    '2024-06-25',
  ),
  'many-to-many': query(
    `SELECT c.name, p.slug FROM customers c
      LEFT JOIN (favorites f JOIN products p ON p.id = f.product_id) ON f.customer_id = c.id WHERE c.phone = $1`,
    '555-43',
  ),
  'exists-flag': query(
    `SELECT 1 FROM (SELECT 1 AS dummy) d WHERE EXISTS (SELECT 1 FROM orders o
      JOIN lines l ON l.order_id = o.id WHERE o.customer_id = $1 AND l.product_id = $2) LIMIT 1`,
    'c1',
    'p1',
  ),
  login: query(
    'SELECT * FROM customers WHERE lower(email) = lower($1) OR phone = $1',
    'BUYER42@example.com',
  ),
  'orders-by-email': query(
    `SELECT o.* FROM orders o JOIN customers c ON c.id = o.customer_id
      WHERE lower(c.email) = $1`,
    'buyer42@example.com',
  ),
  'soft-deleted-page': query(
    `SELECT * FROM products WHERE category_id = $1 AND deleted_at IS NULL
      ORDER BY price DESC, slug LIMIT 12`,
    'k1',
  ),
  'price-range': query(
    'SELECT * FROM products WHERE price BETWEEN $1::int AND $2::int ORDER BY price, id LIMIT 12',
    20,
    90,
  ),
  'slug-prefix': query(
    'SELECT slug FROM products WHERE slug LIKE $1 ORDER BY slug LIMIT 8',
    'product-12%',
  ),
  'view-entity': query('SELECT * FROM order_summaries ORDER BY created_at DESC LIMIT 20'),
  'view-join': query(
    `SELECT s.number, s.email FROM lines l JOIN order_summaries s ON s.id = l.order_id
      WHERE l.product_id = $1`,
    'p42',
  ),
  'tree-ancestors': query(
    `WITH RECURSIVE path AS (SELECT k.* FROM categories k JOIN products p ON p.category_id = k.id
      WHERE p.id = $1 UNION ALL SELECT k.* FROM categories k JOIN path ON k.id = path.parent_id) SELECT name FROM path`,
    'p43',
  ),
  'pending-count': query("SELECT count(*), sum(total) FROM orders WHERE status = 'pending'"),
  'lock-stock': query(
    `SELECT p.id, p.stock FROM products p JOIN lines l ON l.product_id = p.id
      WHERE l.order_id = $1 ORDER BY p.id FOR UPDATE OF p`,
    uuid(42),
  ),
  'expire-carts': query('DELETE FROM carts WHERE expires_at < now() RETURNING id'),
};

const DRIZZLE = {
  'with-one': query(
    `SELECT r.id, a.data FROM reviews r LEFT JOIN LATERAL (SELECT json_build_array(c.id, c.name) AS data
      FROM (SELECT * FROM customers WHERE id = r.customer_id LIMIT $1) c) a ON true ORDER BY r.id DESC LIMIT $2`,
    1,
    30,
  ),
  'with-many': query(
    `SELECT c.id, a.data FROM customers c LEFT JOIN LATERAL (
      SELECT coalesce(json_agg(o.number ORDER BY o.created_at DESC), '[]') AS data
      FROM (SELECT * FROM orders WHERE customer_id = c.id ORDER BY created_at DESC LIMIT $1) o) a ON true
      ORDER BY c.created_at DESC LIMIT $2`,
    3,
    25,
  ),
  'with-nested': query(
    `SELECT o.number, a.data FROM orders o LEFT JOIN LATERAL (
      SELECT json_agg(json_build_array(l.quantity, p.slug) ORDER BY l.id) AS data FROM lines l
      LEFT JOIN LATERAL (SELECT * FROM products WHERE id = l.product_id LIMIT 1) p ON true
      WHERE l.order_id = o.id) a ON true WHERE o.customer_id = $1 ORDER BY o.created_at DESC LIMIT 15`,
    'c1',
  ),
  'count-column': query(
    `SELECT id, (SELECT count(*) FROM favorites f WHERE f.product_id = p.id) FROM products p
      ORDER BY slug DESC LIMIT $1`,
    40,
  ),
  'grouped-page': query(
    `SELECT p.id, p.slug, count(r.id) FROM products p LEFT JOIN reviews r ON r.product_id = p.id
      GROUP BY p.id ORDER BY p.id DESC LIMIT $1`,
    20,
  ),
  'rated-favorites': query(
    `SELECT f.product_id, r.votes FROM favorites f LEFT JOIN ratings r USING (product_id)
      WHERE f.customer_id = $1`,
    'c42',
  ),
  'keyset-or': query(
    `SELECT * FROM orders WHERE created_at < $1 OR (created_at = $1 AND number < $2)
      ORDER BY created_at DESC, number DESC LIMIT 20`,
    '2024-06-29',
    5,
  ),
  'cart-products': query(
    'SELECT p.* FROM carts c JOIN products p ON p.id = ANY (c.product_ids) WHERE c.id = $1',
    uuid(42),
  ),
  'array-parameter': query(
    `SELECT r.id, c.name FROM reviews r JOIN customers c ON c.id = r.customer_id
      WHERE r.product_id = ANY ($1)`,
    '{p4,p8,p15}',
  ),
  'union-feed': query('SELECT * FROM activity ORDER BY created_at DESC, kind LIMIT 20'),
  'union-join': query(
    'SELECT a.* FROM customers c JOIN activity a ON a.customer_id = c.id WHERE c.phone = $1',
    '555-43',
  ),
  'latest-per-customer': listQuery(
    `SELECT DISTINCT ON (customer_id) customer_id, number FROM orders
      WHERE customer_id IN (...) ORDER BY customer_id, created_at DESC`,
    keys('c', 25),
  ),
  'bought-together': query(
    `SELECT b.product_id, count(*) FROM lines a
      JOIN lines b ON b.order_id = a.order_id AND b.product_id <> a.product_id
      WHERE a.product_id = $1 GROUP BY 1 ORDER BY 2 DESC, 1 LIMIT 5`,
    'p42',
  ),
  'daily-sales': query(
    `SELECT created_at::date, sum(total) FROM orders WHERE created_at >= $1::timestamptz - interval '3 days'
      GROUP BY 1 ORDER BY 1`,
    '2024-07-01',
  ),
  'sales-by-category': query(`SELECT p.category_id, sum(l.quantity * p.price) FROM lines l
      JOIN products p ON p.id = l.product_id GROUP BY 1 ORDER BY 2 DESC, 1 LIMIT 10`),
  'update-from-arrays': query(
    `UPDATE products p SET stock = stock + d.n FROM unnest($1::text[], $2::int[]) d (slug, n)
      WHERE p.slug = d.slug RETURNING p.id, stock`,
    '{product-3,product-77,product-150}',
    '{5,6,7}',
  ),
};

export const SHOP: Application = {
  name: 'shop',
  setUp,
  splits: (rows) => ({
    customers: "'c5'",
    products: "'p5'",
    orders: "'80000000-0000-0000-0000-000000000000'",
    lines: rows >> 1,
    reviews: rows >> 3,
  }),
  statements: { ...PRISMA, ...TYPEORM, ...DRIZZLE },
};
