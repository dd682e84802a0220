/**
 * The program of an earlier commit, compiled with the packages of today: to run its nodes beside those of this one. Kept
 * with the installed packages, for the next run.
 */
import { execFileSync } from 'node:child_process';
import fs from 'node:fs';
import path from 'node:path';
import process from 'node:process';
import { ROOT } from './project-root.ts';

const PARTS = ['src', 'sql', 'storage', 'cluster', 'bench', 'test'];
const FILES = ['package.json', 'tsconfig.json', 'tsconfig.build.json'];

/** As `MAIN` of the commit; undefined where the clone does not reach back to it. */
export function releasedProgram(commit: string): string | undefined {
  const dir = path.join(ROOT, 'node_modules', '.cache', `quorate-${commit}`);
  const main = path.join(dir, 'dist/src/bin/quorate.js');
  if (fs.existsSync(main)) return main;
  const source = sourceOf(commit);
  if (source === undefined) return undefined;
  fs.mkdirSync(path.dirname(dir), { recursive: true });
  const made = fs.mkdtempSync(`${dir}-`);
  execFileSync('tar', ['-x', '-C', made], { input: source });
  const compiler = path.join(ROOT, 'node_modules/typescript/bin/tsc');
  execFileSync(process.execPath, [compiler, '-p', path.join(made, 'tsconfig.build.json')]);
  fs.rmSync(dir, { recursive: true, force: true });
  fs.renameSync(made, dir);
  return main;
}

function sourceOf(commit: string): Buffer | undefined {
  try {
    return execFileSync('git', ['-C', ROOT, 'archive', commit, ...PARTS, ...FILES], {
      maxBuffer: 1 << 30,
      stdio: ['ignore', 'pipe', 'ignore'],
    });
  } catch {
    return undefined;
  }
}
