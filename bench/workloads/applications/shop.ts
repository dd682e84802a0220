/**
 * An online shop with uuid keys: customers, products, carts and orders. pgbench can draw only numbers, so the key of a
 * loaded row is the MD5 hash of its number, and the statements compute it.
 */
import type { Application, Script } from './application.ts';

/** `orders` must be a multiple of `customers`, and the number of their lines a multiple of `products`. */
interface Size {
  readonly customers: number;
  readonly products: number;
  readonly orders: number;
}

const CATEGORIES = 50;
/** Every order has these lines. */
const LINES = [1, 2, 3];
/** The stock of each product before its first sale. */
const STOCK = 1_000_000;
const PAGE_ROWS = 20;
const IN_LIST = Array.from({ length: 10 }, (_, i) => `product${i + 1}`);
const OPENED = "timestamptz '2024-03-01'";
const ID = 'id uuid primary key default gen_random_uuid()';

function keyOf(kind: 'customer' | 'product' | 'order', number: string): string {
  return `md5('${kind}' || ${number})::uuid`;
}

/** Returns a product's price, as an expression that both SQL and pgbench's `\set` accept. */
function priceOf(product: string): string {
  return `(${product} % 200 + 5)`;
}

/** Returns the product on a line of the loaded order `n`. Every product is on equally many lines. */
function productOn(line: number | string, products: number): string {
  return `((n * ${LINES.length} + ${line}) * 6007 % ${products} + 1)`;
}

/** The customer of the loaded order `n`. Every customer has equally many orders, of different products. */
function buyerOf(orders: number, customers: number): string {
  return `(n * 7 % ${orders} / ${orders / customers} + 1)`;
}

const TABLES = [
  `create table customers (
    ${ID}, email text not null unique, name text not null,
    created_at timestamptz not null default now())`,
  `create table products (
    ${ID}, category int not null, name text not null, description text not null,
    price numeric(10, 2) not null, stock int not null check (stock >= 0),
    is_listed boolean not null, created_at timestamptz not null default now())`,
  `create table cart_items (
    ${ID}, customer_id uuid not null references customers (id),
    product_id uuid not null references products (id), quantity int not null,
    updated_at timestamptz not null default now(), unique (customer_id, product_id))`,
  `create table orders (
    ${ID}, customer_id uuid not null references customers (id), status text not null,
    total numeric(12, 2) not null, created_at timestamptz not null default now())`,
  `create table order_items (
    ${ID}, order_id uuid not null references orders (id) on delete cascade,
    product_id uuid not null references products (id),
    quantity int not null, price numeric(10, 2) not null)`,
];

const dataOf = ({ customers, products, orders }: Size): readonly string[] => [
  `insert into customers (id, email, name)
   select ${keyOf('customer', 'n')}, 'buyer' || n || '@example.com', 'Buyer ' || n
   from generate_series(1, ${customers}) n`,
  `insert into products (id, category, name, description, price, stock, is_listed, created_at)
   select ${keyOf('product', 'n')}, n % ${CATEGORIES} + 1, 'Product ' || n,
     repeat(md5('text' || n), 4), ${priceOf('n')}, ${STOCK - (orders * LINES.length) / products}, n % 11 <> 0,
     ${OPENED} + n * interval '1 minute'
   from generate_series(1, ${products}) n`,
  `insert into cart_items (customer_id, product_id, quantity)
   select ${keyOf('customer', 'n')}, ${keyOf('product', 'n')}, 1
   from generate_series(1, ${customers}) n`,
  `insert into orders (id, customer_id, status, total, created_at)
   select ${keyOf('order', 'n')}, ${keyOf('customer', buyerOf(orders, customers))}, 'shipped',
     ${LINES.map((line) => priceOf(productOn(line, products))).join(' + ')},
     ${OPENED} + n * interval '1 minute'
   from generate_series(1, ${orders}) n`,
  `insert into order_items (order_id, product_id, quantity, price)
   select ${keyOf('order', 'n')}, ${keyOf('product', productOn('k', products))}, 1, ${priceOf(productOn('k', products))}
   from generate_series(1, ${orders}) n, generate_series(1, ${LINES.length}) k`,
  'create index products_by_category on products (category, created_at desc)',
  'create index orders_by_customer on orders (customer_id, created_at desc)',
  'create index order_items_by_order on order_items (order_id)',
  'create index order_items_by_product on order_items (product_id)',
];

const anyCustomer = (customers: number): string => `\\set customer random(1, ${customers})`;
const CUSTOMER = keyOf('customer', ':customer');

/** Each line draws from its own share of the products, so that an order has no product twice. */
function drawLine(line: number, products: number): string {
  const share = Math.floor(products / LINES.length);
  return `\\set product${line} random(${(line - 1) * share + 1}, ${line * share})
      \\set price${line} ${priceOf(`:product${line}`)}`;
}

function orderedProduct(line: number): string {
  return keyOf('product', `:product${line}`);
}

const scriptsOf = ({ customers, products, orders }: Size): readonly Script[] => [
  {
    name: 'page',
    isReadOnly: true,
    text: `\\set category random(1, ${CATEGORIES})
      \\set skipped ${PAGE_ROWS} * random(0, 4)
      select id, name, price, created_at from products where category = :category and is_listed
      order by created_at desc limit ${PAGE_ROWS} offset :skipped;`,
  },
  {
    name: 'counted-page',
    isReadOnly: true,
    // No index has this order, so every page sorts its category.
    text: `\\set category random(1, ${CATEGORIES})
      \\set skipped ${PAGE_ROWS} * random(0, 4)
      select id, name, price from products where category = :category and is_listed
      order by price, id limit ${PAGE_ROWS} offset :skipped;
      select count(*) from products where category = :category and is_listed;`,
  },
  {
    name: 'in-list',
    isReadOnly: true,
    text: `${IN_LIST.map((name) => `\\set ${name} random(1, ${products})`).join('\n')}
      select id, name, price, stock from products
      where id in (${IN_LIST.map((name) => keyOf('product', `:${name}`)).join(', ')});`,
  },
  {
    name: 'spending',
    isReadOnly: true,
    text: `${anyCustomer(customers)}
      select products.category, count(*) as items,
        sum(order_items.quantity * order_items.price) as spent
      from orders
      join order_items on order_items.order_id = orders.id
      join products on products.id = order_items.product_id
      where orders.customer_id = ${CUSTOMER}
      group by products.category order by spent desc;`,
  },
  {
    name: 'upsert',
    // Half of the runs update the customer's loaded cart item. Nearly all others insert a row.
    text: `${anyCustomer(customers)}
      \\set product case when random(0, 1) = 0 then :customer else random(1, ${products}) end
      insert into cart_items (customer_id, product_id, quantity)
      values (${CUSTOMER}, ${keyOf('product', ':product')}, 1)
      on conflict (customer_id, product_id)
      do update set quantity = cart_items.quantity + excluded.quantity, updated_at = now()
      returning id, quantity;`,
    total: { of: 'units in carts', sql: 'select sum(quantity) from cart_items', loaded: customers },
  },
  {
    name: 'order',
    text: `${anyCustomer(customers)}
      ${LINES.map((line) => drawLine(line, products)).join('\n')}
      \\set total ${LINES.map((line) => `:price${line}`).join(' + ')}
      begin;
      insert into orders (customer_id, status, total) values (${CUSTOMER}, 'placed', :total)
      returning id as order_id \\gset
      insert into order_items (order_id, product_id, quantity, price)
      values ${LINES.map((line) => `(:order_id, ${orderedProduct(line)}, 1, :price${line})`).join(', ')};
      update products set stock = stock - 1 where id in (${LINES.map(orderedProduct).join(', ')});
      commit;`,
    total: { of: 'orders', sql: 'select count(*) from orders', loaded: orders },
  },
];

export const shopOf = (size: Size): Application => ({
  name: 'shop',
  tables: TABLES,
  data: dataOf(size),
  scripts: scriptsOf(size),
  invariants: [
    [
      "an order's total is the sum of its items",
      `select count(*) from orders
       left join (select order_id, sum(quantity * price) as amount from order_items
         group by order_id) i on order_id = id
       where total <> coalesce(amount, 0)`,
    ],
    [
      'every unit of a product is in stock or ordered',
      `select count(*) from products
       left join (select product_id, sum(quantity) as sold from order_items
         group by product_id) i on product_id = id
       where stock + coalesce(sold, 0) <> ${STOCK}`,
    ],
  ],
});

export const SHOP = shopOf({ customers: 10_000, products: 10_000, orders: 50_000 });
