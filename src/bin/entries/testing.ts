/** The entry point of `quorate/testing`. */
import './require-node.mjs';
import './module-loading.ts';
import modules from 'node:module';

export * from '../../testing/index.ts';

// Node.js writes the cache when a process exits, but test runners kill their workers.
modules.flushCompileCache();
