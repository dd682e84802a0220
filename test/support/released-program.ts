/**
 * Builds the program of an earlier commit with its own dependencies, for tests of mixed-version clusters. The build is
 * cached in `node_modules` for later runs.
 */
import { execFileSync } from 'node:child_process';
import fs from 'node:fs';
import path from 'node:path';
import { build } from 'rolldown';
import { must } from '../../base/assert.ts';
import { installLockedPackages } from './locked-packages.ts';
import { ROOT } from './project-root.ts';

/** The commit of each release that tests run, by version. */
export const COMMITS: Readonly<Record<number, string>> = {
  8: '780ca4dc4',
};

export function commitOfRelease(version: number): string {
  return must(COMMITS[version], `the commit of release ${version} is not listed`);
}

/** Returns the path of that commit's `quorate.js`, or undefined if the clone does not contain the commit. */
export async function releasedProgram(commit: string): Promise<string | undefined> {
  const dir = path.join(ROOT, 'node_modules', '.cache', `quorate-${commit}`);
  const main = path.join(dir, 'dist/src/bin/quorate.js');
  if (fs.existsSync(main)) return main;
  const source = sourceOf(commit);
  if (source === undefined) return undefined;
  fs.mkdirSync(path.dirname(dir), { recursive: true });
  const made = fs.mkdtempSync(`${dir}-`);
  await install(source, made);
  // Bundled, a node starts several times faster than from a thousand modules.
  await build({
    cwd: made,
    input: 'src/bin/quorate.ts',
    platform: 'node',
    logLevel: 'silent',
    external: (name, importer) => importer !== undefined && /^[^./]/.test(name),
    output: { dir: path.join(made, 'dist/src/bin') },
  });
  fs.rmSync(dir, { recursive: true, force: true });
  fs.renameSync(made, dir);
  return main;
}

/** Unpacks the result of `sourceOf`, and installs the packages of its lock file. It may not run with newer ones. */
export async function install(source: Buffer, dir: string): Promise<void> {
  execFileSync('tar', ['-x', '-C', dir], { input: source });
  await installLockedPackages(dir);
}

/** Returns a tar archive of the commit's product, or undefined if the clone does not contain the commit. */
export function sourceOf(commit: string): Buffer | undefined {
  try {
    return execFileSync('git', ['-C', ROOT, 'archive', commit, ':!test', ':!docs'], {
      maxBuffer: 1 << 30,
      stdio: ['ignore', 'pipe', 'ignore'],
    });
  } catch {
    return undefined;
  }
}
