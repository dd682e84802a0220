/** Describes the machine and the build of a run, so that only comparable results are compared. */
import { spawnSync } from 'node:child_process';
import fs from 'node:fs';
import os from 'node:os';
import path from 'node:path';
import process from 'node:process';
import { PACKAGE_VERSION } from '../../base/version.ts';
import { packageRoot } from '../../src/app/host/package.ts';
import type { RunResult } from './result.ts';

/** Returns the fields that every result file has, for a run that starts now. */
export function describeRun(
  command: readonly string[],
): Pick<RunResult, 'date' | 'machine' | 'build' | 'command'> {
  const cpus = os.cpus();
  const machine = {
    cpus: cpus.length,
    cpuModel: cpus[0]?.model ?? 'unknown',
    memoryBytes: os.totalmem(),
    os: `${os.type()} ${os.release()} ${os.arch()}`,
    node: process.version,
  };
  const build = { version: PACKAGE_VERSION, commit: commitOf(packageRoot()) };
  return { date: new Date().toISOString(), machine, build, command };
}

function commitOf(root: string): string | undefined {
  if (!fs.existsSync(path.join(root, '.git'))) return undefined;
  const git = (...args: string[]): string | undefined => {
    const done = spawnSync('git', args, { cwd: root, encoding: 'utf8' });
    return done.status === 0 ? done.stdout.trim() : undefined;
  };
  const commit = git('rev-parse', 'HEAD');
  if (commit === undefined) return undefined;
  return git('status', '--porcelain', '--untracked-files=no') === '' ? commit : `${commit}-dirty`;
}
