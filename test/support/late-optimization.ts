/**
 * Makes V8 wait about six times as long before it optimizes a function. Tests run much code only moderately often,
 * and compiling that costs more CPU time than it saves. `program-preload.cjs` does the same in child processes.
 */
import { setFlagsFromString } from 'node:v8';

// Later versions of Node.js do not have this flag.
if (process.versions.node.startsWith('20.')) setFlagsFromString('--interrupt-budget=400000');
