/**
 * DBOS workflows with steps, children, messages and queues. The arguments are the directory where DBOS is installed,
 * the database URL and the HTTP port.
 */
import { createRequire } from 'node:module';
import process from 'node:process';
import { serveOperations } from './operations.mjs';

const [prefix, url, port] = process.argv.slice(2);
const { DBOS } = createRequire(`${prefix}/`)('@dbos-inc/dbos-sdk');

const QUEUES = {
  plain: {},
  limited: { globalConcurrency: 4 },
  'rate-limited': { rateLimit: { limitPerPeriod: 50, periodSec: 1 } },
};
const TIMEOUT_SECONDS = 120;

let stepsRun = 0;
function increment(n) {
  const step = () => {
    stepsRun++;
    return Promise.resolve(n + 1);
  };
  return DBOS.runStep(step, { name: 'increment' });
}

const addTwo = DBOS.registerWorkflow(async (n) => increment(await increment(n)), {
  name: 'addTwo',
});
const addFour = DBOS.registerWorkflow(
  async (n) => (await DBOS.startWorkflow(addTwo)(await addTwo(n))).getResult(),
  { name: 'addFour' },
);
const echo = DBOS.registerWorkflow(
  async () => {
    await DBOS.setEvent('state', 'listening');
    return DBOS.recv('number', TIMEOUT_SECONDS);
  },
  { name: 'echo' },
);

DBOS.setConfig({ name: 'clients', systemDatabaseUrl: url, enableOTLP: false });
await DBOS.launch();
for (const [name, limits] of Object.entries(QUEUES)) {
  await DBOS.registerQueue(name, { ...limits, minPollingIntervalMs: 100 });
}

serveOperations(port, {
  steps: ({ n }) => addTwo(n),
  children: ({ n }) => addFour(n),
  async message({ n }) {
    const handle = await DBOS.startWorkflow(echo)();
    await DBOS.getEvent(handle.workflowID, 'state', TIMEOUT_SECONDS);
    await DBOS.send(handle.workflowID, n, 'number');
    return handle.getResult();
  },
  async enqueue({ n, queueName }) {
    return (await DBOS.startWorkflow(addTwo, { queueName })(n)).getResult();
  },
  async fork({ n }) {
    const handle = await DBOS.startWorkflow(addTwo)(n);
    await handle.getResult();
    return (await DBOS.forkWorkflow(handle.workflowID, 1)).getResult();
  },
  async totals() {
    const workflows = await DBOS.listWorkflows({ loadInput: false, loadOutput: false });
    return { stepsRun, unfinished: workflows.filter(({ status }) => status !== 'SUCCESS').length };
  },
});
