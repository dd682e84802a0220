/** Tests that the data checks of the application workloads accept correct data and detect wrong data. */
import { afterAll, beforeAll, describe, expect, it } from 'vitest';
import type { WireSession } from '../../../bench/driver/session.ts';
import { connectSession } from '../../../bench/driver/session.ts';
import { checkApplication } from '../../../bench/workloads/applications/application.ts';
import { SHOP } from '../../../bench/workloads/applications/shop.ts';
import { WEBAPP } from '../../../bench/workloads/applications/webapp.ts';
import { must } from '../../../base/assert.ts';
import type { LocalServer } from '../../support/local-server.ts';
import { startLocalServer } from '../../support/local-server.ts';

let server: LocalServer;
let session: WireSession;

beforeAll(async () => {
  server = await startLocalServer();
  const { port } = server;
  session = await connectSession({ host: '127.0.0.1', port, user: 'quorate', database: 'quorate' });
  for (const sql of [...WEBAPP.tables, ...SHOP.tables]) await session.query(sql);
});

afterAll(async () => {
  session.close();
  await server.close();
});

describe('the checks of the application workloads', () => {
  it('detect a wrong comment count', async () => {
    await session.query(`insert into users (email, name) values ('a', 'a');
      insert into posts (author_id, title, content, comment_count) values (1, 't', 'c', 1)`);
    expect(await checkApplication(session, WEBAPP, new Map())).toEqual([
      `the check "comment_count is the number of the post's comments" failed for 1 of the rows`,
    ]);
    await session.query("insert into comments (post_id, author_id, content) values (1, 1, 'c')");
    expect(await checkApplication(session, WEBAPP, new Map())).toEqual([]);
  });

  it('detect lost and surplus jobs, and allow one more job per failed claim', async () => {
    const queue = must(WEBAPP.scripts.find(({ name }) => name === 'queue'));
    const check = (failed: number) =>
      checkApplication(
        session,
        { ...WEBAPP, invariants: [] },
        new Map([[queue, { succeeded: 50, failed }]]),
      );
    const add = (jobs: number) =>
      session.query(
        `insert into jobs (task, arguments) select 't', '{}' from generate_series(1, ${jobs})`,
      );
    await add(1999);
    expect(await check(1)).toEqual(['the number of jobs is 1999, but should be 2000 to 2001']);
    await add(2);
    expect(await check(1)).toEqual([]);
    expect(await check(0)).toEqual(['the number of jobs is 2001, but should be 2000']);
  });

  it('detect an order whose item is missing', async () => {
    await session.query(`insert into customers (email, name) values ('a', 'a');
      insert into products (category, name, description, price, stock, is_listed)
        values (1, 'p', 'd', 5, 999999, true);
      insert into orders (customer_id, status, total) select id, 'placed', 5 from customers`);
    expect(await checkApplication(session, SHOP, new Map())).toHaveLength(2);
    await session.query(`insert into order_items (order_id, product_id, quantity, price)
      select orders.id, products.id, 1, 5 from orders, products`);
    expect(await checkApplication(session, SHOP, new Map())).toEqual([]);
  });
});
