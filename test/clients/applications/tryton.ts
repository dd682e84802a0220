/** Drives Tryton, an ERP system on psycopg2, through its JSON-RPC API. */
import fs from 'node:fs';
import path from 'node:path';
import { freePort } from '../../support/free-ports.ts';
import type { Application, Harness } from './harness.ts';
import { jsonApi } from './harness.ts';

const MODULES = ['party', 'company', 'product'];
const PASSWORD = 'a secret word';

export const tryton: Application = {
  name: 'tryton',
  from: 'debian',
  packages: [
    'tryton-server',
    'python3-psycopg2',
    ...MODULES.map((name) => `tryton-modules-${name}`),
  ],
  drive,
};

type Rpc = <T = number[]>(method: string, ...params: unknown[]) => Promise<T>;

async function drive(harness: Harness): Promise<void> {
  const rpc = await start(harness);
  const model: Rpc = (method, ...params) => rpc(`model.${method}`, ...params, {});
  const [unit] = await model('product.uom.search', [['symbol', '=', 'u']], 0, 1, null);

  const parties = await harness.measure('create a party with an address', (i) =>
    model('party.party.create', [{ name: `party ${i}`, addresses: [['create', [{ city: 'A' }]]] }]),
  );
  await harness.measure('add a contact to a party', (i) => {
    const contact = { type: 'email', value: `party${i}@example.com` };
    const changes = { contact_mechanisms: [['create', [contact]]] };
    return model('party.party.write', parties[i % parties.length], changes);
  });
  const products = await harness.measure('create a product with a variant', (i) => {
    const variants = [['create', [{ suffix_code: `p${i}` }]]];
    const template = { name: `product ${i}`, default_uom: unit, products: variants };
    return model('product.template.create', [template]);
  });
  await harness.measure('search for parties', (i) =>
    model('party.party.search_read', [['rec_name', 'ilike', `%${i}%`]], 0, 10, null, ['name']),
  );

  const rows = await model<{ code: string }[]>('party.party.search_read', [], 0, null, null, [
    'code',
  ]);
  const codes = new Set(rows.map(({ code }) => code));
  harness.check('every party has its own code', codes.size, parties.length);
  const variants = await model('product.product.search_count', []);
  harness.check('every product has its variant', variants, products.length);
}

async function start(harness: Harness): Promise<Rpc> {
  const port = await freePort();
  const { host, username, password, pathname } = new URL(harness.url);
  const database = pathname.slice(1);
  const env = {
    TRYTOND_DATABASE__URI: `postgresql://${username}:${password}@${host}/`,
    TRYTOND_DATABASE__PATH: harness.dir,
    TRYTOND_WEB__LISTEN: `127.0.0.1:${port}`,
    TRYTONPASSFILE: path.join(harness.dir, 'password'),
  };
  fs.writeFileSync(env.TRYTONPASSFILE, PASSWORD);
  const install = ['--email', 'admin@example.com', '--activate-dependencies', '-u', ...MODULES];
  const command = ['trytond-admin', '-vv', '-d', database, ...install];
  await harness.run('installation', { command, env });
  const base = `http://127.0.0.1:${port}`;
  await harness.serve({ command: ['trytond', '-d', database], env }, base);

  const connect = (headers: Record<string, string>): Rpc => {
    const api = jsonApi(base, headers);
    return async <T>(method: string, ...params: unknown[]) => {
      const request = { id: 1, method, params };
      const reply = await api<{ result: T; error?: unknown }>('POST', `${database}/`, request);
      if (reply.error !== undefined) throw new Error(`${method}: ${JSON.stringify(reply.error)}`);
      return reply.result;
    };
  };
  const login = await connect({})<[number, string]>('common.db.login', 'admin', {
    password: PASSWORD,
  });
  return connect({ authorization: `Session ${btoa(['admin', ...login].join(':'))}` });
}
