/** Drives Medusa, a shop on MikroORM, through its admin and store APIs. */
import { randomUUID } from 'node:crypto';
import fs from 'node:fs';
import path from 'node:path';
import process from 'node:process';
import { must } from '../../../base/assert.ts';
import { freePort } from '../../support/free-ports.ts';
import { prefixOf } from '../run/packages.ts';
import type { Api, Application, Harness, Program } from './harness.ts';
import { jsonApi } from './harness.ts';

export const medusa: Application = {
  name: 'medusa',
  from: 'npm-prefix',
  packages: ['medusa', 'framework', 'cli', 'admin-sdk'].map((name) => `@medusajs/${name}@2.21.2`),
  npmFlags: ['--legacy-peer-deps'],
  isStrict: true,
  drive,
};

const STOCK = 1_000_000;
const PAYMENT_PROVIDER = 'pp_system_default';
const FULFILLMENT_PROVIDER = 'manual_manual';
const PRICES = [{ currency_code: 'eur', amount: 10 }];

/** The ids of the shop's settings, and the key of its store API. */
type Shop = Readonly<
  Record<'channel' | 'region' | 'location' | 'profile' | 'shipping' | 'key', string>
>;

interface Entity {
  readonly id: string;
}

interface Order extends Entity {
  readonly items: readonly Entity[];
}

async function drive(harness: Harness): Promise<void> {
  const { base, admin } = await start(harness);
  const shop = await setUpShop(admin);
  const store = jsonApi(`${base}/store`, { 'x-publishable-api-key': shop.key });
  const variants = await harness.measure('create a product with stock', (i) =>
    createProduct(admin, shop, `product-${i}`),
  );
  await harness.measure('browse products', () =>
    store('GET', `products?limit=10&region_id=${shop.region}`),
  );
  const orders = [
    ...(await harness.measure('check out different products', (i, client) =>
      checkOut(store, shop, `a${i}`, must(variants[client])),
    )),
    ...(await harness.measure('check out the same product', (i) =>
      checkOut(store, shop, `b${i}`, must(variants[0])),
    )),
  ];
  const fulfilled = await harness.measure('fulfill an order', async (i) => {
    // With `--only`, the earlier operations may have left too few orders.
    if (i >= orders.length) orders[i] = await checkOut(store, shop, `c${i}`, must(variants[0]));
    const order = must(orders[i]);
    const items = order.items.map(({ id }) => ({ id, quantity: 1 }));
    await admin('POST', `orders/${order.id}/fulfillments`, { items, location_id: shop.location });
  });
  await harness.measure('list orders', () => admin('GET', 'orders?limit=10'));

  const { count } = await admin<{ count: number }>('GET', 'orders?limit=1');
  harness.check('every checkout has its order', count, orders.length);
  const { inventory_items: stock } = await admin<{
    inventory_items: { stocked_quantity: number; reserved_quantity: number }[];
  }>('GET', `inventory-items?limit=${variants.length}`);
  harness.check(
    'the stock has fallen by the fulfilled orders',
    stock.reduce((sum, item) => sum + STOCK - item.stocked_quantity, 0),
    fulfilled.length,
  );
  harness.check(
    'the other orders have reserved their stock',
    stock.reduce((sum, item) => sum + item.reserved_quantity, 0),
    orders.length - fulfilled.length,
  );
}

/** Creates a project in the harness's directory, migrates its schema, starts it and logs in. */
async function start(harness: Harness): Promise<{ base: string; admin: Api }> {
  const modules = path.join(prefixOf(medusa), 'node_modules');
  const config = {
    admin: { disable: true },
    projectConfig: {
      databaseUrl: harness.url,
      databaseDriverOptions: { connection: { ssl: false } },
      http: { jwtSecret: randomUUID(), cookieSecret: randomUUID() },
    },
  };
  fs.symlinkSync(modules, path.join(harness.dir, 'node_modules'));
  fs.copyFileSync(
    path.join(prefixOf(medusa), 'package.json'),
    path.join(harness.dir, 'package.json'),
  );
  fs.writeFileSync(
    path.join(harness.dir, 'medusa-config.js'),
    `module.exports = require('@medusajs/framework/utils').defineConfig(${JSON.stringify(config)});`,
  );
  const cli = (...args: string[]): Program => ({
    command: [process.execPath, path.join(modules, '.bin/medusa'), ...args],
    env: { MEDUSA_DISABLE_TELEMETRY: 'true', NODE_ENV: 'production' },
  });
  const login = { email: 'admin@example.com', password: randomUUID() };
  await harness.run('migrate', cli('db:migrate', '--execute-safe-links'));
  await harness.run('create a user', cli('user', '-e', login.email, '-p', login.password));
  const port = String(await freePort());
  const base = `http://127.0.0.1:${port}`;
  await harness.serve(cli('start', '-H', '127.0.0.1', '-p', port), `${base}/health`);
  const { token } = await jsonApi(base)<{ token: string }>('POST', 'auth/user/emailpass', login);
  return { base, admin: jsonApi(`${base}/admin`, { authorization: `Bearer ${token}` }) };
}

/** Returns the entity in the only field of the response. */
async function post<T = Entity>(api: Api, place: string, body: unknown): Promise<T> {
  return must(Object.values(await api<Record<string, T>>('POST', place, body))[0]);
}

async function setUpShop(admin: Api): Promise<Shop> {
  const { id: channel } = await post(admin, 'sales-channels', { name: 'Web' });
  const { id: region } = await post(admin, 'regions', {
    name: 'Europe',
    currency_code: 'eur',
    countries: ['de'],
    payment_providers: [PAYMENT_PROVIDER],
  });
  const key = await post<Entity & { token: string }>(admin, 'api-keys', {
    title: 'Web',
    type: 'publishable',
  });
  await post(admin, `api-keys/${key.id}/sales-channels`, { add: [channel] });
  const { id: location } = await post(admin, 'stock-locations', { name: 'Warehouse' });
  const atLocation = `stock-locations/${location}`;
  await post(admin, `${atLocation}/sales-channels`, { add: [channel] });
  await post(admin, `${atLocation}/fulfillment-providers`, { add: [FULFILLMENT_PROVIDER] });
  const { fulfillment_sets: sets } = await post<{ fulfillment_sets: [Entity] }>(
    admin,
    `${atLocation}/fulfillment-sets?fields=*fulfillment_sets`,
    { name: 'Delivery', type: 'shipping' },
  );
  const { service_zones: zones } = await post<{ service_zones: [Entity] }>(
    admin,
    `fulfillment-sets/${sets[0].id}/service-zones`,
    { name: 'Germany', geo_zones: [{ type: 'country', country_code: 'de' }] },
  );
  const { id: profile } = await post(admin, 'shipping-profiles', {
    name: 'Parcel',
    type: 'default',
  });
  const { id: shipping } = await post(admin, 'shipping-options', {
    name: 'Post',
    service_zone_id: zones[0].id,
    shipping_profile_id: profile,
    provider_id: FULFILLMENT_PROVIDER,
    price_type: 'flat',
    type: { label: 'Post', description: 'By post', code: 'post' },
    prices: PRICES,
  });
  return { channel, region, location, profile, shipping, key: key.token };
}

/** Returns the id of the product's only variant. */
async function createProduct(admin: Api, shop: Shop, title: string): Promise<string> {
  const { variants } = await post<{ variants: [Entity] }>(admin, 'products', {
    title,
    status: 'published',
    shipping_profile_id: shop.profile,
    sales_channels: [{ id: shop.channel }],
    options: [{ title: 'Size', values: ['S', 'M', 'L'] }],
    variants: [
      { title, sku: title, manage_inventory: true, options: { Size: 'M' }, prices: PRICES },
    ],
  });
  const { inventory_items: items } = await admin<{ inventory_items: [Entity] }>(
    'GET',
    `inventory-items?sku=${title}`,
  );
  await post(admin, `inventory-items/${items[0].id}/location-levels`, {
    location_id: shop.location,
    stocked_quantity: STOCK,
  });
  return variants[0].id;
}

async function checkOut(store: Api, shop: Shop, buyer: string, variant: string): Promise<Order> {
  const { id } = await post(store, 'carts', {
    region_id: shop.region,
    email: `${buyer}@example.com`,
    shipping_address: { country_code: 'de' },
  });
  await post(store, `carts/${id}/line-items`, { variant_id: variant, quantity: 1 });
  await post(store, `carts/${id}/shipping-methods`, { option_id: shop.shipping });
  const payment = await post(store, 'payment-collections', { cart_id: id });
  await post(store, `payment-collections/${payment.id}/payment-sessions`, {
    provider_id: PAYMENT_PROVIDER,
  });
  const { order, error } = await store<{ order?: Order; error?: unknown }>(
    'POST',
    `carts/${id}/complete`,
    {},
  );
  if (order === undefined) throw new Error(`the cart was not completed: ${JSON.stringify(error)}`);
  return order;
}
