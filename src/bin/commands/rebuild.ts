/**
 * `quorate rebuild`: moves the data of a stopped node to a backup directory, so that the node is rebuilt from the other
 * members (ADR 0018). A supervisor running on the parent directory restarts the node automatically.
 */
import path from 'node:path';
import process from 'node:process';
import { lockDirectory } from '../../app/host/directory/directory-lock.ts';
import { readConfig } from '../../app/host/directory/node-file.ts';
import { makeRequest } from '../../app/host/directory/operator-requests.ts';
import { BACKUP_PREFIX, moveDataToBackup } from '../../app/host/recovery/rebuild.ts';
import { ConfigError } from '../../app/node/config.ts';
import { membersOf } from '../../app/node/members.ts';

export async function runRebuild(dataDir: string): Promise<number> {
  const dir = path.resolve(dataDir);
  const config = readConfig(dir);
  if (config === undefined) throw new ConfigError(`${dir} is not the data directory of a node`);
  if (membersOf(config).length === 1) {
    throw new ConfigError(
      `cannot rebuild ${dir}: it is the only node of its cluster, so there is no other copy of its data`,
    );
  }
  const lock = await lockDirectory(dir);
  if (lock === undefined) throw new ConfigError(`a process is running on ${dir}: stop it first`);
  const backupDir = await moveDataToBackup(dir, BACKUP_PREFIX);
  await lock.release();
  makeRequest(dir, 'rebuilt');
  process.stdout.write(
    `quorate: the node will be rebuilt from the other members at its next start; its old data is in ${backupDir} ` +
      'and can be deleted once the node is ready\n',
  );
  return 0;
}
