/** Stops the running servers after SIGINT or SIGTERM, and then exits. */
import os from 'node:os';
import process from 'node:process';

const SIGNALS = ['SIGINT', 'SIGTERM'] as const;
const stops = new Set<() => unknown>();

function onSignal(signal: NodeJS.Signals): void {
  const stopping = Array.from(stops, (stop) => Promise.resolve().then(stop));
  void Promise.allSettled(stopping).then(() => process.exit(128 + os.constants.signals[signal]));
}

/** Returns a function that cancels the registration. */
export function stopOnSignal(stop: () => unknown): () => void {
  // Every running server adds an exit listener.
  process.setMaxListeners(0);
  if (stops.size === 0) for (const signal of SIGNALS) process.once(signal, onSignal);
  stops.add(stop);
  return () => {
    stops.delete(stop);
    if (stops.size === 0) for (const signal of SIGNALS) process.off(signal, onSignal);
  };
}
