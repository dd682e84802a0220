/**
 * Drives Prefect, a workflow server on SQLAlchemy and asyncpg, through its REST API. Prefect's own client is not used,
 * because it repeats failed requests.
 */
import path from 'node:path';
import { freePort } from '../../support/free-ports.ts';
import { prefixOf } from '../run/packages.ts';
import type { Api, Application, Harness } from './harness.ts';
import { jsonApi } from './harness.ts';

export const prefect: Application = {
  name: 'prefect',
  from: 'conda-forge',
  packages: ['prefect=3.6.15', 'sqlalchemy=2.0.51', 'greenlet'],
  alsoNeeds: { name: 'redis', from: 'debian', packages: ['redis-server'] },
  drive,
};

async function drive(harness: Harness): Promise<void> {
  const api = await start(harness);
  const post: <T = { id: string }>(place: string, body: unknown) => Promise<T> = (place, body) =>
    api('POST', place, body);
  const { id: flow_id } = await post('flows/', { name: 'flow' });
  await post('work_pools/', { name: 'pool', type: 'process' });
  const limit = await post('v2/concurrency_limits/', { name: 'slots', limit: 100 });

  await harness.measure('create a deployment and a run, heartbeat, poll', async (i, client) => {
    const { id } = await post('deployments/', { name: `d${i}`, flow_id, work_pool_name: 'pool' });
    await post(`deployments/${id}/create_flow_run`, { state: { type: 'SCHEDULED' } });
    await post('work_pools/pool/workers/heartbeat', { name: `worker ${client}` });
    await post('work_pools/pool/get_scheduled_flow_runs', { limit: 10 });
  });

  let taken = 0;
  await harness.measure('take and release a concurrency slot', async () => {
    const slot = { names: ['slots'], slots: 1 };
    await post('v2/concurrency_limits/increment', slot);
    taken++;
    await post('v2/concurrency_limits/decrement', slot);
    taken--;
  });

  const setState = async (run: string, type: string): Promise<void> => {
    const { status } = await post<{ status: string }>(`${run}/set_state`, { state: { type } });
    if (status !== 'ACCEPT') throw new Error(`the state ${type} was answered with ${status}`);
  };
  const completed = await harness.measure('run a flow with a task', async (i) => {
    const state = { type: 'PENDING' };
    const flow = await post('flow_runs/', { flow_id, state });
    await setState(`flow_runs/${flow.id}`, 'RUNNING');
    const keys = { flow_run_id: flow.id, task_key: 'task', dynamic_key: String(i) };
    const task = await post('task_runs/', { ...keys, state });
    await setState(`task_runs/${task.id}`, 'RUNNING');
    await setState(`task_runs/${task.id}`, 'COMPLETED');
    await setState(`flow_runs/${flow.id}`, 'COMPLETED');
  });

  const slots = await api<{ active_slots: number }>('GET', `v2/concurrency_limits/${limit.id}`);
  harness.check('every released slot is free', slots.active_slots, taken);
  const filter = { flow_runs: { state: { type: { any_: ['COMPLETED'] } } } };
  const count = await post<number>('flow_runs/count', filter);
  harness.check('every finished flow run is completed', count, completed.length);
}

async function start(harness: Harness): Promise<Api> {
  const [port, redisPort] = [String(await freePort()), String(await freePort())];
  const env = {
    PREFECT_SERVER_DATABASE_CONNECTION_URL: harness.url.replace(/^\w+/u, 'postgresql+asyncpg'),
    PREFECT_SERVER_DATABASE_TIMEOUT: '120',
    PREFECT_SERVER_DATABASE_CONNECTION_TIMEOUT: '120',
    PREFECT_SERVER_DOCKET_URL: `redis://127.0.0.1:${redisPort}/0`,
    PREFECT_SERVER_ANALYTICS_ENABLED: 'false',
    PREFECT_SERVER_UI_ENABLED: 'false',
  };
  const redis = ['--bind', '127.0.0.1', '--port', redisPort, '--save', ''];
  harness.start({ command: ['redis-server', ...redis] });
  const server = [path.join(prefixOf(prefect), 'bin/prefect'), 'server'];
  await harness.run('migrations', { command: [...server, 'database', 'upgrade', '-y'], env });
  const base = `http://127.0.0.1:${port}/api`;
  const command = [...server, 'start', '--host', '127.0.0.1', '--port', port];
  await harness.serve({ command, env }, `${base}/health`);
  return jsonApi(base);
}
