/**
 * `npm run screens` takes the screenshots for the manual. It starts a demo, plays the whole console tour in a browser,
 * and puts the cluster under load. It fails if a step of the tour fails.
 */
import path from 'node:path';
import type { ConsolePage } from '../support/demo-console.ts';
import { DemoConsole } from '../support/demo-console.ts';
import { ROOT } from '../support/project-root.ts';

const ACCOUNTS = 2000;
/** Long enough to fill the plot with the shortest time window. */
const LOAD_MS = 28_000;

async function shoot({ page }: ConsolePage, name: string): Promise<void> {
  const file = path.join(ROOT, 'docs', 'screens', `${name}.png`);
  await page.mouse.move(0, 0);
  await page.screenshot({ path: file, fullPage: true });
  console.log(path.relative(ROOT, file));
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

async function operate(demo: DemoConsole): Promise<void> {
  const tab = await demo.open({ colorScheme: 'light', viewport: { width: 1200, height: 600 } });
  await tab.ask('CREATE TABLE accounts (id int PRIMARY KEY, money int)');
  await tab.ask(`INSERT INTO accounts SELECT generate_series(1, ${ACCOUNTS}), 100`);
  await tab.ask(`ALTER TABLE accounts SPLIT AT VALUES (1), (${ACCOUNTS / 2})`);
  await tab.ask('BEGIN; UPDATE accounts SET money = 0 WHERE id = 1');
  await tab.send('UPDATE accounts SET money = money + 5 WHERE id = 1', 2);
  await tab.go('Health');
  const endMs = performance.now() + LOAD_MS;
  await Promise.all(
    [1, 2, 3].map(async (node) => {
      const client = await demo.connect(node);
      const anyId = (): number => 2 + Math.floor(Math.random() * (ACCOUNTS - 1));
      while (performance.now() < endMs) {
        await client.query(`UPDATE accounts SET money = money + 1 WHERE id = ${anyId()}`);
        await client.query(`SELECT money FROM accounts WHERE id = ${anyId()}`);
      }
      client.close();
    }),
  );
  await shoot(tab, 'operate');
  await tab.page.close();
}

const demo = await DemoConsole.start();
try {
  await operate(demo);
  await playTour(demo);
} finally {
  await demo.stop();
}
