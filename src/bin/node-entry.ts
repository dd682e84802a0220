/** The node, for `quorate start`. The build replaces this module with one that runs the bundled scripts. */
export { runNode } from '../app/host/process/node-process.ts';
