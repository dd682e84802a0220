/** Runs two clients on PostgreSQL, and decides the order of their statements. */
import pg from 'pg';
import { must } from '../../../base/assert.ts';

const BLOCKED = { name: 'blocked', text: 'SELECT FROM pg_locks WHERE NOT granted' };

/** A pool whose statements wait for their turn while `playInOrder` runs. */
export class HeldPool extends pg.Pool {
  declare readonly Client: new () => pg.Client;
  readonly gate: Gate;

  constructor(connectionString: string) {
    const gate = new Gate();
    class Client extends pg.Client {
      constructor(config?: pg.ClientConfig) {
        super({ types: config?.types, connectionString });
        const query = this.query.bind(this) as (...args: unknown[]) => Promise<unknown>;
        this.query = ((...args: unknown[]) => {
          const callback = typeof args.at(-1) === 'function' ? (args.pop() as Callback) : undefined;
          const result = gate.pass(() => query(...args));
          return callback ? void result.then((value) => callback(null, value), callback) : result;
        }) as never;
      }
    }
    super({ Client });
    this.gate = gate;
  }
}

type Callback = (error: unknown, value?: unknown) => void;

class Gate {
  isHeld = false;
  isRunning = false;
  readonly waiting: (() => void)[] = [];

  async pass(send: () => Promise<unknown>): Promise<unknown> {
    if (this.isHeld) await new Promise<void>((resolve) => this.waiting.push(resolve));
    return send().finally(() => (this.isRunning = false));
  }
}

/**
 * Sends one statement at a time. `choose` gets the number of statements so far, and names the client whose turn it is.
 * The other one goes on if that client has finished or waits for a lock.
 */
export async function playInOrder(
  observer: pg.Client,
  clients: readonly { readonly pool: HeldPool; readonly run: () => Promise<unknown> }[],
  choose: (count: number) => number,
): Promise<{ outcomes: PromiseSettledResult<unknown>[]; counts: number[] }> {
  const states = clients.map(({ pool: { gate } }) => ({ gate, isDone: false, count: 0 }));
  for (const { gate } of states) gate.isHeld = true;
  const outcomes = Promise.allSettled(
    clients.map(({ run }, i) => run().finally(() => (must(states[i]).isDone = true))),
  );
  const isReady = ({ gate }: { gate: Gate }): boolean => !gate.isRunning && gate.waiting.length > 0;
  for (let count = 0; states.some(({ isDone }) => !isDone);) {
    const busy = states.filter((state) => !state.isDone && !isReady(state));
    if (busy.length > 0 && (await observer.query(BLOCKED)).rowCount !== busy.length) continue;
    const chosen = must(states[choose(count)]);
    const next = [chosen, ...states].find((state) => !busy.includes(state) && isReady(state));
    if (next === undefined) continue;
    next.gate.isRunning = true;
    next.gate.waiting.shift()?.();
    next.count++;
    count++;
  }
  for (const { gate } of states) gate.isHeld = false;
  return { outcomes: await outcomes, counts: states.map(({ count }) => count) };
}
