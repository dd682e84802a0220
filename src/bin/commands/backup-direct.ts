/**
 * `quorate backup list` and `quorate backup verify` without a cluster. They read the location in this process, through
 * the same ports as a node, and print the same columns as the SQL statements.
 */
import fs from 'node:fs';
import os from 'node:os';
import path from 'node:path';
import process from 'node:process';
import { setImmediate } from 'node:timers/promises';
import { INTERVAL_COLUMNS, VERIFY_COLUMNS } from '../../../sql/backup/backup-statements.ts';
import type { Archive } from '../../../storage/backup/archive.ts';
import { backupSizes, formatTime } from '../../../storage/backup/archive.ts';
import { listChains } from '../../../storage/backup/chains.ts';
import { listIntervals } from '../../../storage/backup/listing.ts';
import { verifyArchive } from '../../../storage/backup/verify.ts';
import { droppedIndexOf } from '../../app/backup/full-scan.ts';
import { checkBackupSettings } from '../../app/host/stores/check-settings.ts';
import { NodeBackupPorts } from '../../app/host/stores/node-backup-ports.ts';
import { printable } from '../../app/terminal/printable.ts';
import { NodeScratchFiles } from '../../../base/env/node/disk/scratch-files.ts';
import { nodeRandom } from '../../../base/env/node/node-random.ts';
import { BackupError } from '../../../base/kv/backups.ts';
import type { VerifyFlags } from '../cli/backup-commands.ts';
import type { BackupStoreValues } from '../cli/backup-flags.ts';
import { backupSettingsOf } from '../cli/backup-flags.ts';
import { printEscaped } from './backup-statement.ts';
import { describeError } from '../../app/terminal/error-report.ts';

export function listDirectly(location: string, flags: BackupStoreValues): Promise<number> {
  return withArchive(location, flags, async (archive) => {
    const { intervals, problems } = await listIntervals(archive);
    for (const { message } of problems) report({ severity: 'WARNING', message });
    const rows = intervals.map(({ restorableFrom, restorableTo, fulls, segments, ...names }) => {
      const times = [restorableFrom, restorableTo].map(formatTime);
      return [...times, fulls, segments, names.key ?? '', names.clusterId, names.chain];
    });
    printRows(INTERVAL_COLUMNS, rows);
    return 0;
  });
}

export function verifyDirectly(location: string, flags: VerifyFlags): Promise<number> {
  return withArchive(location, flags, async (archive) => {
    let damagedCount = 0;
    const onDamage = ({ message }: BackupError): void => {
      damagedCount++;
      report({ message });
    };
    const onWarning = (message: string): void => report({ severity: 'WARNING', message });
    const options = { isDeep: flags.deep, key: flags.key, onDamage, onWarning, droppedIndexOf };
    const result = await verifyArchive(archive, await listChains(archive), options);
    if (damagedCount > 0) return 1;
    const { fulls, segments, files, sizeBytes, comparedFulls } = result;
    const row = [fulls, segments, files, sizeBytes, comparedFulls];
    if (!flags.quiet) printRows(VERIFY_COLUMNS, [row]);
    return 0;
  });
}

async function withArchive(
  location: string,
  flags: BackupStoreValues,
  work: (archive: Archive) => Promise<number>,
): Promise<number> {
  const settings = backupSettingsOf(flags);
  await checkBackupSettings(settings);
  const dir = fs.mkdtempSync(path.join(os.tmpdir(), 'quorate-verify-'));
  try {
    const ports = new NodeBackupPorts(settings, dir);
    ports.retries.listen((_, reason) =>
      report({ severity: 'WARNING', message: `${reason}; retrying` }),
    );
    return await work({
      store: ports.open(location, () => true),
      ports,
      scratch: new NodeScratchFiles(path.join(dir, 'scratch')),
      sizes: backupSizes(),
      signal: new AbortController().signal,
      randomBytes: (count) => nodeRandom.bytes(count),
      pause: () => setImmediate(),
    });
  } catch (error) {
    if (!(error instanceof BackupError)) throw error;
    const hint = 'Without a cluster, give this command the --backup-* flags of the nodes.';
    const needsFlags = error.code === 'not_configured' || error.code === 'wrong_key';
    report({ message: error.message, hint: needsFlags ? hint : error.hint });
    return 1;
  } finally {
    fs.rmSync(dir, { recursive: true, force: true });
  }
}

function report(problem: { severity?: string; message: string; hint?: string }): void {
  const text = describeError({ ...problem, message: printable(problem.message) });
  process.stderr.write(`${text}\n`);
}

function printRows(
  columns: readonly { readonly name: string }[],
  rows: readonly (readonly (string | number)[])[],
): void {
  const names = columns.map(({ name }) => name);
  printEscaped({ columns: names, rows: rows.map((row) => row.map(String)), tag: '' });
}
