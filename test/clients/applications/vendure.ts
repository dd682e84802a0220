/** Drives Vendure, a shop on TypeORM, through its GraphQL APIs. */
import path from 'node:path';
import process from 'node:process';
import { freePort } from '../../support/free-ports.ts';
import { FOLDER, prefixOf } from '../run/packages.ts';
import type { Application, Harness } from './harness.ts';
import { CLIENT_COUNT } from './harness.ts';

export const vendure: Application = {
  name: 'vendure',
  from: 'npm-prefix',
  packages: ['@vendure/core@3.8.2', 'pg@8.23.1'],
  drive,
};

/** Runs a GraphQL query with one top-level field, and returns the value of that field. */
type Session = <T = { id: string }>(query: string) => Promise<T>;

const OR_ERROR = '{ ... on ErrorResult { errorCode message } }';

async function drive(harness: Harness): Promise<void> {
  const port = String(await freePort());
  const server = path.join(FOLDER, 'applications/vendure-server.mjs');
  const command = [process.execPath, server, prefixOf(vendure), harness.url, port];
  const base = `http://127.0.0.1:${port}`;
  await harness.serve({ command, env: { VENDURE_DISABLE_TELEMETRY: 'true' } }, `${base}/health`);
  const admin = openSession(`${base}/admin-api`);
  await admin(`mutation { login(username: "superadmin", password: "superadmin") ${OR_ERROR} }`);
  const shipping = await setUpShop(admin);
  const variants: string[] = [];
  for (let i = 0; i < CLIENT_COUNT; i++) variants.push(await createProduct(admin, `product-${i}`));

  const checkOut = async (buyer: string, variant = ''): Promise<string> => {
    const shop = openSession(`${base}/shop-api`);
    for (const step of [
      `addItemToOrder(productVariantId: ${variant}, quantity: 1)`,
      `setCustomerForOrder(input: { emailAddress: "${buyer}@example.com", firstName: "A", lastName: "B" })`,
      `setOrderShippingMethod(shippingMethodId: [${shipping}])`,
      'transitionOrderToState(state: "ArrangingPayment")',
      'addPaymentToOrder(input: { method: "card", metadata: {} })',
    ]) {
      await shop(`mutation { ${step} ${OR_ERROR} }`);
    }
    return variant;
  };
  const sold = [
    ...(await harness.measure('check out different products', (i, client) =>
      checkOut(`a${i}`, variants[client]),
    )),
    ...(await harness.measure('check out the same product', (i) => checkOut(`b${i}`, variants[0]))),
  ];

  const { items } = await admin<{ items: { stockAllocated: number }[] }>(
    '{ productVariants(options: { sort: { id: ASC } }) { items { stockAllocated } } }',
  );
  harness.check(
    'the allocated stock equals the sales',
    items.map(({ stockAllocated }) => stockAllocated),
    variants.map((variant) => sold.filter((each) => each === variant).length),
  );
}

function openSession(url: string): Session {
  const headers = new Headers({ 'content-type': 'application/json', connection: 'close' });
  return async <T>(query: string) => {
    const response = await fetch(url, { method: 'POST', headers, body: JSON.stringify({ query }) });
    const token = response.headers.get('vendure-auth-token');
    if (token !== null) headers.set('authorization', `Bearer ${token}`);
    const { data, errors } = (await response.json()) as {
      data?: Record<string, T & { message?: string }>;
      errors?: { message: string }[];
    };
    const [value] = Object.values(data ?? {});
    const message = errors?.[0]?.message ?? value?.message;
    if (message !== undefined) throw new Error(`${/\{ (\w+)/u.exec(query)?.[1]}: ${message}`);
    return value as T;
  };
}

async function create(admin: Session, type: string, input: string): Promise<string> {
  return (await admin(`mutation { create${type}(input: { ${input} }) { id } }`)).id;
}

function named(name: string, more = ''): string {
  return `translations: [{ languageCode: en, name: "${name}" ${more} }]`;
}

function operation(code: string, values: Record<string, string>): string {
  const pairs = Object.entries(values).map(
    ([name, value]) => `{ name: "${name}", value: "${value}" }`,
  );
  return `{ code: "${code}", arguments: [${pairs.join(', ')}] }`;
}

/** Creates the tax, payment and shipping settings that a checkout needs. Returns the id of the shipping method. */
async function setUpShop(admin: Session): Promise<string> {
  const zone = await create(admin, 'Zone', 'name: "World"');
  const zones = `defaultTaxZoneId: ${zone}, defaultShippingZoneId: ${zone}`;
  await admin(`mutation { updateChannel(input: { id: 1, ${zones} }) ${OR_ERROR} }`);
  const category = await create(admin, 'TaxCategory', 'name: "Standard", isDefault: true');
  const rate = `name: "Tax", enabled: true, value: 20, categoryId: ${category}, zoneId: ${zone}`;
  await create(admin, 'TaxRate', rate);
  const handler = operation('dummy-payment-handler', { automaticSettle: 'true' });
  const payment = `code: "card", enabled: true, handler: ${handler}, ${named('Card')}`;
  await create(admin, 'PaymentMethod', payment);
  const price = { rate: '500', includesTax: 'auto', taxRate: '0' };
  return create(
    admin,
    'ShippingMethod',
    `code: "post", fulfillmentHandler: "manual-fulfillment", ${named('Post')},
     checker: ${operation('default-shipping-eligibility-checker', { orderMinimum: '0' })},
     calculator: ${operation('default-shipping-calculator', price)}`,
  );
}

/** Returns the id of the product's only variant. */
async function createProduct(admin: Session, name: string): Promise<string> {
  const product = await create(admin, 'Product', named(name, `slug: "${name}" description: ""`));
  const [variant] = await admin<[{ id: string }]>(
    `mutation { createProductVariants(input: [{ productId: ${product}, sku: "${name}", price: 1000,
       stockOnHand: 1000000, trackInventory: TRUE, ${named(name)} }]) { id } }`,
  );
  return variant.id;
}
