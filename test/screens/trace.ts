/** Follows docs/guide/tracing.md in the console, and draws the trace that the page explains. */
import fs from 'node:fs';
import path from 'node:path';
import type { DemoConsole } from '../support/demo-console.ts';
import { until } from '../support/process-cluster.ts';
import { ROOT } from '../support/project-root.ts';

/** The pause between two statements, as if they were typed. */
const TYPING_MS = 1200;
/** The leaders of the table's two ranges. Node 1 is the gateway. */
const LEADERS = ['2', '3'];

/** Saves the picture, and then throws if it has an event that the page's explanation does not name. */
export async function shootTrace(demo: DemoConsole, file: string): Promise<void> {
  const guide = fs.readFileSync(path.join(ROOT, 'docs', 'guide', 'tracing.md'), 'utf8');
  const [setup = '', transfer = ''] = guide.match(/(?<=```sql\n)[^`]+/g) ?? [];
  const statements = transfer.split('\n').filter((line) => /^(BEGIN|UPDATE|COMMIT)/.test(line));

  const client = await demo.connect(1);
  await client.query(setup);
  await until('the leaders to move', async () => {
    const [ranges] = await client.query('SHOW RANGES FROM TABLE funds');
    const moves = (ranges?.rows ?? []).flatMap(([id, , , leader], i) =>
      leader === LEADERS[i] ? [] : `ALTER RANGE ${id} TRANSFER LEADER TO ${LEADERS[i]}`,
    );
    for (const move of moves) await client.query(move).catch(() => undefined);
    return moves.length === 0;
  });
  // The first run finds the new leaders, and compiles the code that it needs.
  await client.query(statements.join('\n'));
  client.close();

  const tab = await demo.open({ colorScheme: 'light', viewport: { width: 1100, height: 2000 } });
  await tab.go('SQL');
  await tab.press('Trace');
  await tab.page.getByText('no trace yet').waitFor();
  for (const statement of statements) {
    await tab.ask(statement);
    await tab.page.waitForTimeout(TYPING_MS);
  }
  await tab.press('Trace');
  const diagram = tab.page.getByRole('figure', { name: 'Sequence diagram' });
  await diagram.getByText('COMMIT returns').waitFor();
  await diagram.screenshot({ path: file });

  const explanation = guide.split('\n## ').find((section) => section.includes('trace.png')) ?? '';
  const labels = await diagram.locator('.trace-event:not(.trace-statement) p').allInnerTexts();
  const unexplained = labels.filter(
    (text) => !explanation.includes(`\`${text.split(/[,:]/)[0]}\``),
  );
  if (unexplained.length > 0)
    throw new Error(`tracing.md does not explain these events: ${unexplained.join('; ')}`);
}
