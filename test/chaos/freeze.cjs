// Loaded into a node to imitate a host that pauses a virtual machine. On SIGUSR2, the process stops for as long as the
// file FREEZE_FILE exists. Afterwards none of the clocks that Quorate reads shows that time has passed.
const fs = require('node:fs');
const os = require('node:os');

const real = { now: performance.now.bind(performance), date: Date.now, uptime: os.uptime };
let frozenMs = 0;

performance.now = () => real.now() - frozenMs;
Date.now = () => real.date() - Math.floor(frozenMs);
os.uptime = () => real.uptime() - frozenMs / 1000;

process.on('SIGUSR2', () => {
  const startMs = real.now();
  const never = new Int32Array(new SharedArrayBuffer(4));
  while (fs.existsSync(process.env.FREEZE_FILE)) Atomics.wait(never, 0, 0, 20);
  frozenMs += real.now() - startMs;
});
