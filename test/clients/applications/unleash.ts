/** Drives Unleash, a feature flag server on Knex, through its admin and client APIs. */
import path from 'node:path';
import process from 'node:process';
import { freePort } from '../../support/free-ports.ts';
import { prefixOf } from '../run/packages.ts';
import type { Api, Application, Harness } from './harness.ts';
import { jsonApi } from './harness.ts';

export const unleash: Application = {
  name: 'unleash',
  from: 'npm-prefix',
  packages: ['unleash-server@8.2.0'],
  isStrict: true,
  drive,
};

const LOGIN = { username: 'admin', password: 'a secret word' };
const BACKEND_TOKEN = 'default:development.a-secret-token';
const FLAGS = 'projects/default/features';

async function drive(harness: Harness): Promise<void> {
  const { admin, backend } = await start(harness);
  const create = async (name: string): Promise<string> => {
    await admin('POST', FLAGS, { name });
    return name;
  };

  const flags = await harness.measure('create a flag', (i) => create(`flag-${i}`));
  const flagAt = (i: number): string => flags[i % flags.length] ?? '';
  const enabled = await harness.measure('enable a flag', async (i) => {
    await admin('POST', `${FLAGS}/${flagAt(i)}/environments/development/on`);
    return flagAt(i);
  });
  await harness.measure('tag a flag', (i) =>
    admin('POST', `features/${flagAt(i)}/tags`, { type: 'simple', value: `tag ${i}` }),
  );
  await harness.measure('search for flags', (i) => admin('GET', `search/features?query=${i}`));
  await harness.measure('register a client and send metrics', async (i, client) => {
    const sender = { appName: 'shop', instanceId: `instance ${client}` };
    const now = new Date().toISOString();
    await backend('POST', 'register', { ...sender, strategies: [], started: now, interval: 1000 });
    const bucket = { start: now, stop: now, toggles: { [flagAt(i)]: { yes: 1, no: 1 } } };
    await backend('POST', 'metrics', { ...sender, bucket });
  });
  const temporary = await harness.measure('create and archive a flag', async (i) => {
    const name = await create(`temporary-${i}`);
    await admin('DELETE', `${FLAGS}/${name}`);
    return name;
  });
  // Unleash records a flag's life cycle in the background, and exits if the flag is gone by then.
  await harness.waitUntil('the last flag is recorded as archived', async () => {
    const stages = await admin<{ stage: string }[]>(
      'GET',
      `${FLAGS}/${temporary.at(-1)}/lifecycle`,
    );
    return stages.some(({ stage }) => stage === 'archived');
  });
  await harness.measure('delete a flag', (i) => admin('DELETE', `archive/${temporary[i]}`));

  const { features } = await backend<{ features: { name: string; enabled: boolean }[] }>(
    'GET',
    'features',
  );
  harness.check(
    'clients see exactly the enabled flags',
    features.flatMap((flag) => (flag.enabled ? [flag.name] : [])).toSorted(),
    [...new Set(enabled)].toSorted(),
  );
}

async function start(harness: Harness): Promise<{ admin: Api; backend: Api }> {
  const port = String(await freePort());
  const env = {
    NODE_ENV: 'production',
    DATABASE_URL: harness.url,
    DATABASE_SSL: 'false',
    CHECK_VERSION: 'false',
    SEND_TELEMETRY: 'false',
    SEARCH_FEATURES_RATE_LIMIT_PER_MINUTE: '1000000',
    HTTP_HOST: '127.0.0.1',
    HTTP_PORT: port,
    UNLEASH_DEFAULT_ADMIN_USERNAME: LOGIN.username,
    UNLEASH_DEFAULT_ADMIN_PASSWORD: LOGIN.password,
    INIT_BACKEND_API_TOKENS: BACKEND_TOKEN,
  };
  const server = path.join(prefixOf(unleash), 'node_modules/unleash-server/dist/server.js');
  const base = `http://127.0.0.1:${port}`;
  const command = [process.execPath, server];
  await harness.serve({ command, env }, `${base}/health`);
  const response = await fetch(`${base}/auth/simple/login`, {
    method: 'POST',
    headers: { 'content-type': 'application/json' },
    body: JSON.stringify(LOGIN),
  });
  // The session is stored after the headers are sent, and before the body ends.
  const text = await response.text();
  if (!response.ok) throw new Error(`login: HTTP ${response.status} ${text}`);
  const [cookie = ''] = response.headers.get('set-cookie')?.split(';') ?? [];
  return {
    admin: jsonApi(`${base}/api/admin`, { cookie }),
    backend: jsonApi(`${base}/api/client`, { authorization: BACKEND_TOKEN }),
  };
}
