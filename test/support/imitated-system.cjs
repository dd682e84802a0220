/** Preloaded into a program, to imitate the system that `IMITATED_SYSTEM` names. The native modules stay the real ones. */
const { ChildProcess } = require('node:child_process');

for (const name of ['classic-level', 'msgpackr']) require(name);
Object.defineProperty(process, 'platform', { value: process.env.IMITATED_SYSTEM });

if (process.platform === 'win32') {
  // oxlint-disable-next-line typescript/unbound-method -- it is called with its child
  const { kill } = ChildProcess.prototype;
  ChildProcess.prototype.kill = function (signal) {
    if (signal === 'SIGSTOP' || signal === 'SIGCONT') throw new Error(`Unknown signal: ${signal}`);
    return kill.call(this, 'SIGKILL');
  };
}
