/** Drives Airflow, a workflow scheduler on SQLAlchemy and psycopg2, through its REST API. */
import fs from 'node:fs';
import path from 'node:path';
import { freePort } from '../../support/free-ports.ts';
import { prefixOf } from '../run/packages.ts';
import type { Api, Application, Harness, Program } from './harness.ts';
import { jsonApi } from './harness.ts';

export const airflow: Application = {
  name: 'airflow',
  from: 'conda-forge',
  // Airflow cannot import SQLAlchemy 2.1.
  packages: ['apache-airflow=3.1.8', 'sqlalchemy=2.0.51', 'psycopg2=2.9.11', 'asyncpg=0.31.0'],
  isStrict: true,
  drive,
};

const DAGS = ['first', 'second'];
const TASKS = ['extract', 'transform', 'load'];
const DAG_FILE = `
from airflow.providers.standard.operators.empty import EmptyOperator
from airflow.sdk import DAG, chain

for name in ${JSON.stringify(DAGS)}:
    with DAG(name, schedule=None, is_paused_upon_creation=False):
        chain(*[EmptyOperator(task_id=task) for task in ${JSON.stringify(TASKS)}])
`;

async function drive(harness: Harness): Promise<void> {
  const { api, isSchedulerRunning } = await start(harness);
  const countOf = async (place: string): Promise<number> =>
    (await api<{ total_entries: number }>('GET', place)).total_entries;

  await harness.measure('create and change a variable', async (i) => {
    await api('POST', 'variables', { key: `v${i}`, value: 'old' });
    await api('PATCH', `variables/v${i}`, { key: `v${i}`, value: 'new' });
  });
  await harness.measure('create a connection', (i) =>
    api('POST', 'connections', { connection_id: `c${i}`, conn_type: 'generic' }),
  );
  const pools = await harness.measure('create a pool', (i) =>
    api('POST', 'pools', { name: `p${i}`, slots: 1 }),
  );
  harness.check(
    'every pool exists, and the default pool',
    await countOf('pools'),
    pools.length + 1,
  );

  const runs = await harness.measure('trigger a run', async (i) => {
    const place = `dags/${DAGS[i % DAGS.length]}/dagRuns`;
    await api('POST', place, { dag_run_id: `r${i}`, logical_date: null });
    return `${place}/r${i}`;
  });
  await harness.measure('list runs', () => api('GET', 'dags/~/dagRuns?limit=10'));
  const awaitRuns = async (): Promise<void> => {
    const countFinished = (): Promise<number> => countOf('dags/~/dagRuns?state=success&limit=1');
    await harness.waitUntil(
      'the runs have finished',
      async () => !isSchedulerRunning() || (await countFinished()) >= runs.length,
    );
    if (!isSchedulerRunning()) throw new Error('the scheduler has exited');
    const tasks = await countOf('dags/~/dagRuns/~/taskInstances?state=success&limit=1');
    const expected = [runs.length, runs.length * TASKS.length];
    harness.check(`all ${runs.length} runs finished`, [await countFinished(), tasks], expected);
  };
  await awaitRuns();

  // Clearing a running run conflicts with the scheduler, until the nodes have learned which of its reads must wait.
  const clear = (i: number): Promise<unknown> =>
    api('POST', `${runs[i % runs.length]}/clear`, { dry_run: false });
  await harness.measure('clear a finished run', clear);
  await harness.measure('clear a run that may be running', clear);
  await awaitRuns();
}

async function start(harness: Harness): Promise<{ api: Api; isSchedulerRunning: () => boolean }> {
  const port = String(await freePort());
  const base = `http://127.0.0.1:${port}`;
  const bin = path.join(prefixOf(airflow), 'bin');
  const env = {
    AIRFLOW_HOME: harness.dir,
    AIRFLOW__API__BASE_URL: base,
    AIRFLOW__API_AUTH__JWT_SECRET: 'a secret that only this test uses'.repeat(2),
    AIRFLOW__CORE__LOAD_EXAMPLES: 'False',
    AIRFLOW__CORE__SIMPLE_AUTH_MANAGER_ALL_ADMINS: 'True',
    AIRFLOW__DATABASE__SQL_ALCHEMY_CONN: harness.url.replace(/^\w+/u, 'postgresql+psycopg2'),
  };
  const program = (...args: string[]): Program => ({
    command: [path.join(bin, 'airflow'), ...args],
    env,
  });
  fs.mkdirSync(path.join(harness.dir, 'dags'));
  fs.writeFileSync(path.join(harness.dir, 'dags/dags.py'), DAG_FILE);
  await harness.run('migrations', program('db', 'migrate'));
  await harness.run('parsing the DAGs', program('dags', 'reserialize'));
  // The scheduler's log server would listen on all addresses.
  const isSchedulerRunning = harness.start(program('scheduler', '--skip-serve-logs'));
  const server = program('api-server', '--host', '127.0.0.1', '--port', port);
  await harness.serve(server, `${base}/api/v2/version`);
  const { access_token } = await jsonApi(base)<{ access_token: string }>('GET', 'auth/token');
  const api = jsonApi(`${base}/api/v2`, { authorization: `Bearer ${access_token}` });
  await harness.waitUntil('the scheduler is healthy', async () => {
    const health = await api<{ scheduler: { status: string } }>('GET', 'monitor/health');
    return !isSchedulerRunning() || health.scheduler.status === 'healthy';
  });
  return { api, isSchedulerRunning };
}
