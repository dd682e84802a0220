/** The entry point of `npm run bench`. */
import './entries/module-loading.ts';
import process from 'node:process';
import { BENCH_SCRIPT, NPM_RUN } from './cli/project-benchmarks.ts';
import { main } from './main.ts';

process.exitCode = await main([BENCH_SCRIPT, ...process.argv.slice(2)], NPM_RUN);
