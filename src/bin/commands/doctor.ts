/** `quorate doctor`: collects the status of every node in a cluster and reports what needs fixing. */
import process from 'node:process';
import { setTimeout as sleep } from 'node:timers/promises';
import { queryStatus } from '../../app/admin/query-node.ts';
import { diagnose } from '../../app/admin/diagnose.ts';
import { addressesIn } from './status.ts';
import type { HttpFlags } from '../cli/client-commands.ts';

/** Pause between the two status requests. The first request makes the nodes measure their round-trip times. */
const MEASURE_MS = 1000;

export async function runDoctor(flags: HttpFlags): Promise<number> {
  const addresses = addressesIn(flags);
  const ask = () =>
    Promise.all(
      addresses.map(async (address) => {
        const { host, httpPort } = address;
        return { address: `${host}:${httpPort}`, ...(await queryStatus(address)) };
      }),
    );
  await ask();
  await sleep(MEASURE_MS);
  const findings = diagnose(await ask());
  for (const finding of findings) process.stdout.write(`- ${finding}\n`);
  if (findings.length === 0) process.stdout.write('no problems found\n');
  return findings.length === 0 ? 0 : 1;
}
