/**
 * `quorate rebuild`: puts the data of a stopped node aside, so that it is made anew from the other members (ADR 0018).
 * A supervisor that runs on the directory above starts the node again by itself.
 */
import fs from 'node:fs';
import path from 'node:path';
import process from 'node:process';
import { parseArgs } from 'node:util';
import { QuorateError } from '../base/errors.ts';
import { nodeRandom } from '../env/node/node-random.ts';
import { NodeDisk } from '../env/node/node-disk.ts';
import { ConfigError } from '../node/config.ts';
import { openRecord } from '../node/member-record.ts';
import { membersOf } from '../node/members.ts';
import { lockDirectory } from './directory-lock.ts';
import { readConfig } from './node-file.ts';

/** The log first: what is left without it is known for a part. */
const DATA = ['raft', 'state'];
const ASIDE = 'before-rebuild';
const REBUILT = 'rebuilt';
/** Codes of errors that say that data cannot be read as it was written. */
const DAMAGE: readonly unknown[] = ['log_corrupt', 'engine_corrupt', 'disk_damaged'];

export async function runRebuild(args: readonly string[]): Promise<number> {
  const { values } = parseArgs({ args: [...args], options: { data: { type: 'string' } } });
  if (values.data === undefined) throw new ConfigError('rebuild takes --data DIR of one node');
  const dir = path.resolve(values.data);
  const config = readConfig(dir);
  if (config === undefined) throw new ConfigError(`${dir} holds no node`);
  if (membersOf(config).length === 1) {
    throw new ConfigError(`${dir} holds the only node of its cluster: nobody else has its data`);
  }
  const lock = await lockDirectory(dir);
  if (lock === undefined) throw new ConfigError(`a process is running on ${dir}: stop it first`);
  const aside = await putAside(dir, ASIDE);
  await lock.release();
  fs.writeFileSync(path.join(dir, REBUILT), '');
  process.stdout.write(
    `quorate: at its next start the node is rebuilt from the others; its data so far is in ${aside}, ` +
      'to be deleted once it is ready\n',
  );
  return 0;
}

/** Moves the data of a node that is not open into a new directory, `name-N`, and returns that. */
export async function putAside(dir: string, name: string): Promise<string> {
  const aside = unused(path.join(dir, name));
  fs.mkdirSync(aside);
  for (const part of DATA) {
    const from = path.join(dir, part);
    if (fs.existsSync(from)) fs.renameSync(from, path.join(aside, part));
  }
  // Not a blank one: several that were rebuilt at once must not found a cluster of their own.
  await openRecord(new NodeDisk(path.join(dir, 'raft')), nodeRandom, {
    hasLog: false,
    hasState: true,
  });
  return aside;
}

/** Gives what was put aside a name under which only a person deletes it. */
export function keepAside(aside: string): void {
  fs.renameSync(aside, unused(path.join(path.dirname(aside), ASIDE)));
}

function unused(name: string): string {
  for (let i = 1; ; i++) if (!fs.existsSync(`${name}-${i}`)) return `${name}-${i}`;
}

export function rebuildCommand(dir: string): string {
  return `quorate rebuild --data ${dir}`;
}

export function rebuildAdvice(dir: string): string {
  return `"${rebuildCommand(dir)}" has it made anew from the other members`;
}

export function hasData(dir: string): boolean {
  return fs.existsSync(path.join(dir, 'raft'));
}

/** Whether `rebuild` has been run on the directory since this was last asked. */
export function takeRebuilt(dir: string): boolean {
  const file = path.join(dir, REBUILT);
  if (!fs.existsSync(file)) return false;
  fs.rmSync(file);
  return true;
}

/** What it says of damaged data, if that is why a node could not open its directory. */
export function damageIn(error: unknown): string | undefined {
  // What makes no sense to a reader was not written so.
  if (!(error instanceof QuorateError)) return `its data cannot be read: ${String(error)}`;
  return DAMAGE.includes(error.code) ? error.message : undefined;
}
