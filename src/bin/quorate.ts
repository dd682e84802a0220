#!/usr/bin/env node
/** The entry point of the `quorate` program. The rest is imported late, so that it is cached and source-mapped. */
import './entries/require-node.mjs';
import './entries/module-loading.ts';
import process from 'node:process';

void import('./main.ts').then(async ({ main }) => {
  process.exitCode = await main(process.argv.slice(2));
});
