/** Sets up the environment so that the hundreds of Node.js processes that the tests start need less CPU time. */
import path from 'node:path';
import process from 'node:process';

const { env } = process;

// With this variable, Node.js parses all its root certificates at every start, which takes a quarter of a second. Only
// npm connects to another host, and `installNodePackages` restores the variable for it.
if (env.NODE_EXTRA_CA_CERTS !== undefined) {
  env.REGISTRY_CA_CERTS = env.NODE_EXTRA_CA_CERTS;
  delete env.NODE_EXTRA_CA_CERTS;
}

const preload = `--require ${JSON.stringify(path.join(import.meta.dirname, 'program-preload.cjs'))}`;
const options = env.NODE_OPTIONS ?? '';
if (!options.includes(preload)) env.NODE_OPTIONS = `${options} ${preload}`.trim();
