/** Tests `npm run bench -- shortcuts` on a shortcut whose saving is known. */
import process from 'node:process';
import { expect, it, vi } from 'vitest';
import { BUSY_WORKLOADS } from '../../../bench/round-trips/busy-costs.ts';
import { CASES, WORKLOADS } from '../../../bench/round-trips/shortcut-workloads.ts';
import { runShortcutsCommand } from '../../../bench/round-trips/shortcuts-command.ts';

it('has every workload that a shortcut names', () => {
  const named = Object.values(CASES).flatMap(([workloads]) => workloads);
  expect([...WORKLOADS, ...BUSY_WORKLOADS].map(({ name }) => name)).toEqual(
    expect.arrayContaining(named),
  );
});

it('finds the round trip that an early reply saves at two of three gateways', async () => {
  const write = vi.spyOn(process.stdout, 'write').mockReturnValue(true);
  await runShortcutsCommand({
    only: 'early-reply',
    workload: 'tenant',
    layout: 'one-range',
    seed: 1,
  });
  const output = write.mock.calls.map(([text]) => String(text)).join('');
  expect(output).toContain('saved: 1.0 through one gateway, 0.7 on average (tenant, one-range)');
  expect(output).toMatch(/16 clients: [34]\d% of trips/);
  // An insert costs one log entry and thousands of calls, with or without the shortcut.
  expect(output).toMatch(/\| \d{4} \/ \d{4} \|.*\| 1\.0\d \/ 1\.0\d \|/);
});

it('pipelines the statements of a workload, so that one request can lock their rows', async () => {
  const write = vi.spyOn(process.stdout, 'write').mockReturnValue(true);
  await runShortcutsCommand({
    only: 'look-ahead-locks',
    workload: undefined,
    layout: undefined,
    seed: 1,
  });
  const output = write.mock.calls.map(([text]) => String(text)).join('');
  expect(output).toContain('saved: 4.0 through one gateway');
});
