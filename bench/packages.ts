/** Finds the npm packages that some benchmarks use. They are no dependencies of Quorate, so the user installs them. */
import { createRequire } from 'node:module';
import { pathToFileURL } from 'node:url';
import { must } from '../base/assert.ts';
import { packageRoot } from '../src/app/host/package.ts';

/** Returns the URL of a package's CommonJS entry, searching from the working directory and from this package. */
export function findPackage(name: string): string | undefined {
  try {
    const paths = [process.cwd(), packageRoot()];
    return pathToFileURL(createRequire(import.meta.url).resolve(name, { paths })).href;
  } catch {
    return undefined;
  }
}

export function whyNoPackage(name: string): string | undefined {
  if (findPackage(name) !== undefined) return undefined;
  return `${name} is not installed; run npm install --no-save ${name}`;
}

/** The caller asserts the part of the package that it uses. */
export function loadPackage(name: string): unknown {
  return createRequire(must(findPackage(name)))(name);
}
