/** Sets up the environment so that the hundreds of Node.js processes that the tests start need less CPU time. */
import process from 'node:process';

const { env } = process;

// With this variable, Node.js parses all its root certificates at every start, which takes a quarter of a second. Only
// npm connects to another host, and `installLockedPackages` restores the variable for it.
if (env.NODE_EXTRA_CA_CERTS !== undefined) {
  env.REGISTRY_CA_CERTS = env.NODE_EXTRA_CA_CERTS;
  delete env.NODE_EXTRA_CA_CERTS;
}
