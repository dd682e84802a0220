/** `quorate doctor`: collects the status of every node in a cluster and reports what needs fixing. */
import process from 'node:process';
import { setTimeout as sleep } from 'node:timers/promises';
import type { CatalogProblem } from '../../../sql/session/catalog-check.ts';
import { backupNotes } from '../../app/admin/diagnose-backups.ts';
import { diagnose } from '../../app/admin/diagnose.ts';
import type { HttpAddress } from '../../app/admin/query-node.ts';
import { queryNode, queryStatus } from '../../app/admin/query-node.ts';
import type { HttpFlags } from '../cli/client-commands.ts';
import { addressesIn } from './status.ts';

/** Pause between the two status requests. The first request makes the nodes measure their round-trip times. */
const MEASURE_MS = 1000;

const CATALOG_CHECK_MS = 60_000;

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
  const answers = await ask();
  const ready = addresses.find((_, i) => answers[i]?.status?.isReady === true);
  const found = diagnose(answers).findings;
  const findings = [
    ...found.flatMap(({ severity, text }) => (severity === 'notice' ? [] : text)),
    ...(ready === undefined ? [] : await catalogFindings(ready)),
  ];
  for (const finding of findings) process.stdout.write(`- ${finding}\n`);
  if (findings.length === 0) process.stdout.write('no problems found\n');
  const notices = found.flatMap(({ severity, text }) => (severity === 'notice' ? text : []));
  for (const note of [...notices, ...backupNotes(answers.flatMap(({ status }) => status ?? []))]) {
    process.stdout.write(`note: ${note}\n`);
  }
  return findings.length === 0 ? 0 : 1;
}

/** Asks one node to check the catalogs of all databases. */
async function catalogFindings(address: HttpAddress): Promise<readonly string[]> {
  const { isOk, text } = await queryNode(address, '/catalog-check', CATALOG_CHECK_MS);
  // A node of an older release does not have the check.
  if (!isOk)
    return text.startsWith('not found')
      ? []
      : [`the catalogs could not be checked: ${text.trim()}`];
  return (JSON.parse(text) as CatalogProblem[]).map(
    ({ datname, problem }) =>
      `the catalog of database ${datname} is inconsistent: ${problem}. Please report this as a bug.`,
  );
}
