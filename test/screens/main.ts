/**
 * `npm run screens` takes the screenshots for the manual. It starts a demo, plays the whole console tour in a browser,
 * and puts the cluster under load. It fails if a step of the tour fails. `npm run screens -- trace` takes only the
 * picture of a trace.
 */
import path from 'node:path';
import type { ConsolePage } from '../support/demo-console.ts';
import { DemoConsole } from '../support/demo-console.ts';
import { ROOT } from '../support/project-root.ts';
import { shootTrace } from './trace.ts';

const ORDERS = 20_000;
const CUSTOMERS = 2000;
/** The load runs for this long before a disk is slowed, and for as long afterward. */
const PHASE_MS = 100_000;

function fileOf(name: string): string {
  return path.join(ROOT, 'docs', 'screens', `${name}.png`);
}

async function shoot({ page }: ConsolePage, name: string, fullPage = true): Promise<void> {
  await page.mouse.move(0, 0);
  await page.screenshot({ path: fileOf(name), fullPage });
  console.log(path.relative(ROOT, fileOf(name)));
}

async function trace(demo: DemoConsole): Promise<void> {
  await shootTrace(demo, fileOf('trace'));
  console.log(path.relative(ROOT, fileOf('trace')));
}

async function playTour(demo: DemoConsole): Promise<void> {
  const tab = await demo.open({ colorScheme: 'dark', viewport: { width: 1200, height: 600 } });
  await tab.tour('Replication');
  await tab.tour('Leader election');
  await tab.tour('Two-phase commit');
  await tab.tour('Fencing');
  await tab.tour('Log conflict', async (rests) => {
    if (rests === 1) await shoot(tab, 'live');
  });
  await tab.tour('Quorum');
  await tab.press('Close');
}

/** Runs an application that lacks an index, and slows one node's disk halfway through. */
async function operate(demo: DemoConsole): Promise<void> {
  const tab = await demo.open({ colorScheme: 'light', viewport: { width: 1200, height: 760 } });
  await tab.ask('CREATE TABLE orders (id serial PRIMARY KEY, customer int, total numeric)');
  await tab.ask(
    `INSERT INTO orders (customer, total) SELECT n % ${CUSTOMERS}, 10 FROM generate_series(1, ${ORDERS}) n`,
  );
  await runLoad(demo);
  await tab.page.request.post(`${demo.origin}/console/api/fault`, {
    data: { kind: 'disk', node: 2, delayMs: 120 },
  });
  await tab.go('Health');
  await runLoad(demo);
  await shoot(tab, 'health', false);
  await tab.go('Statements');
  await tab.page.getByText('CREATE INDEX ON').first().waitFor();
  await shoot(tab, 'statements', false);
  await tab.go('Live');
  await tab.press('Clear all faults');
  await tab.ask('DROP TABLE orders');
  await tab.page.close();
}

async function runLoad(demo: DemoConsole): Promise<void> {
  const endMs = performance.now() + PHASE_MS;
  const upTo = (max: number): number => Math.floor(Math.random() * max);
  await Promise.all(
    [1, 2, 3].map(async (node) => {
      const client = await demo.connect(node);
      while (performance.now() < endMs) {
        await client.query(`SELECT sum(total) FROM orders WHERE customer = ${upTo(CUSTOMERS)}`);
        await client.query(`SELECT * FROM orders WHERE id = ${upTo(ORDERS)}`);
        await client.query(`UPDATE orders SET total = total + 1 WHERE id = ${upTo(ORDERS)}`);
      }
      client.close();
    }),
  );
}

async function onNewDemo(
  ...scenes: readonly ((demo: DemoConsole) => Promise<void>)[]
): Promise<void> {
  const demo = await DemoConsole.start();
  try {
    for (const scene of scenes) await scene(demo);
  } finally {
    await demo.stop();
  }
}

await onNewDemo(trace);
if (process.argv[2] !== 'trace') await onNewDemo(operate, playTour);
