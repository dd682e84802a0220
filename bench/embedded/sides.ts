/** Finds the libraries that the embedded benchmarks compare, runs their probes, and formats the samples. */
import { createRequire } from 'node:module';
import path from 'node:path';
import process from 'node:process';
import { pathToFileURL } from 'node:url';
import { packageRoot } from '../../src/app/host/package.ts';
import { runProgram } from '../peers/programs.ts';
import { spreadOf } from '../statistics.ts';

const PGLITE = '@electric-sql/pglite';

export function urlInDist(file: string): string {
  return pathToFileURL(path.join(packageRoot(), 'dist', file)).href;
}

/**
 * Returns the URL of a package's CommonJS entry, searching from the working directory and from this package. Prints a
 * notice if it is not installed.
 */
export function findPackage(name: string): string | undefined {
  try {
    const paths = [process.cwd(), packageRoot()];
    return pathToFileURL(createRequire(import.meta.url).resolve(name, { paths })).href;
  } catch {
    process.stderr.write(
      `${name} is not installed; to measure it too, run npm install --no-save ${name}\n`,
    );
    return undefined;
  }
}

/** Returns the URL of PGlite's ES module, which is next to its CommonJS entry. */
export function findPGlite(): string | undefined {
  return findPackage(PGLITE)?.replace(/\.cjs$/, '.js');
}

/** Calls the function `name` of a module in dist, in a new process. The argument and the result travel as JSON. */
export async function callInNewProcess<Result>(
  file: string,
  name: string,
  argument: unknown,
): Promise<Result> {
  const program = `
    const { ${name} } = await import(${JSON.stringify(urlInDist(file))});
    const result = await ${name}(${JSON.stringify(argument)});
    process.stdout.write('result ' + JSON.stringify(result) + '\\n', () => process.exit(0));`;
  const output = await runProgram(process.execPath, ['--input-type=module', '--eval', program]);
  return JSON.parse(/^result (.*)/m.exec(output)?.[1] ?? output) as Result;
}

export function cellOf(samples: readonly number[]): string {
  const { median, min, max } = spreadOf(samples);
  return `${figureOf(median)} (${figureOf(min)} to ${figureOf(max)})`;
}

export function figureOf(value: number): string {
  return value < 10 ? value.toPrecision(2) : value.toFixed(0);
}
