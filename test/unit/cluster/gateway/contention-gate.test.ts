import fc from 'fast-check';
import { describe, expect, it } from 'vitest';
import type { Admission, TxnEnd } from '../../../../cluster/gateway/contention-gate.ts';
import { ContentionGate } from '../../../../cluster/gateway/contention-gate.ts';
import { must } from '../../../../base/assert.ts';
import { Cancellation } from '../../../../base/cancellation.ts';
import { SimClock, SimProcess, SimWorld } from '../../../../src/app/sim/world.ts';

const WAIT_MS = 1000;
const INSIDE_MS = 250;

interface Guest {
  readonly name: number;
  readonly cancellation: Cancellation;
  readonly cameMs: number;
  enteredMs?: number;
  epoch?: Admission;
}

class House {
  readonly world = new SimWorld(1);
  readonly env = new SimProcess(this.world, new SimClock(this.world, { skewMs: 0, rate: 1 })).env;
  readonly gate = new ContentionGate(this.env);
  readonly guests: Guest[] = [];
  /** The transactions that the gate has admitted, in order of admission. */
  readonly entered: Guest[] = [];

  come(): Guest {
    const cancellation = new Cancellation();
    const guest: Guest = { name: this.guests.length, cancellation, cameMs: this.world.nowMs };
    this.guests.push(guest);
    const letIn = (epoch: Admission): void => {
      guest.epoch = epoch;
      guest.enteredMs = this.world.nowMs;
      this.entered.push(guest);
    };
    const entering = this.gate.enter(cancellation);
    if (entering instanceof Promise) void entering.then(letIn);
    else letIn(entering);
    return guest;
  }

  /** Ends transactions with serialization conflicts until the admission limit has dropped to `limit`. */
  async shrinkTo(limit: number): Promise<void> {
    for (let i = 0; i < 1000 && this.gate.limit > limit; i++) await this.pass('aborted');
    expect(this.gate.limit).toBe(limit);
  }

  async pass(outcome: TxnEnd): Promise<void> {
    const guest = this.come();
    await this.world.run(0);
    must(guest.epoch).end(outcome);
  }
}

describe('the contention gate', () => {
  it('lowers its limit to one while many transactions abort, and raises it when they commit', async () => {
    const house = new House();
    await house.shrinkTo(1);
    for (let i = 0; i < 64; i++) await house.pass('aborted');
    expect(house.gate.limit).toBe(1);
    for (let i = 0; i < 160; i++) await house.pass('abandoned');
    expect(house.gate.limit).toBe(1);
    for (let i = 0; i < 128; i++) await house.pass('committed');
    expect(house.gate.limit).toBeGreaterThan(8);
  });

  it('does not let idle admitted transactions block waiters for long', async () => {
    const house = new House();
    await house.shrinkTo(1);
    house.entered.length = 0;
    const [idle, next, last] = [house.come(), house.come(), house.come()];
    await house.world.run(INSIDE_MS - 1);
    expect(house.entered).toEqual([idle]);
    await house.world.run(1);
    expect(house.entered).toEqual([idle, next]);
    must(idle.epoch).end('committed');
    await house.world.run(0);
    expect(house.entered).toEqual([idle, next]);
    must(next.epoch).end('committed');
    await house.world.run(0);
    expect(house.entered).toEqual([idle, next, last]);
  });

  it('delays no transaction for more than a second', async () => {
    const house = new House();
    await house.shrinkTo(1);
    house.entered.length = 0;
    for (let i = 0; i < 10; i++) house.come();
    await house.world.run(WAIT_MS - 1);
    expect(house.entered.length).toBe(4);
    await house.world.run(1);
    expect(house.entered.length).toBe(10);
  });

  it('releases a canceled waiter immediately, and keeps the others in order', async () => {
    const house = new House();
    await house.shrinkTo(1);
    house.entered.length = 0;
    const [inside, gone, next] = [house.come(), house.come(), house.come()];
    gone.cancellation.cancel();
    await house.world.run(0);
    expect(house.entered).toEqual([inside, gone]);
    must(gone.epoch).end('abandoned');
    await house.world.run(0);
    expect(house.entered).toEqual([inside, gone]);
    must(inside.epoch).end('committed');
    await house.world.run(0);
    expect(house.entered).toEqual([inside, gone, next]);
  });

  it('admits in FIFO order, and exceeds its limit only for waiters that time out', async () => {
    const step = fc.oneof(
      { weight: 4, arbitrary: fc.constant({ kind: 'come' } as const) },
      {
        weight: 3,
        arbitrary: fc.record({
          kind: fc.constant('end' as const),
          which: fc.nat(30),
          outcome: fc.constantFrom<TxnEnd>('aborted', 'aborted', 'committed', 'abandoned'),
        }),
      },
      {
        weight: 1,
        arbitrary: fc.record({ kind: fc.constant('run' as const), ms: fc.nat(400) }),
      },
    );
    await fc.assert(
      fc.asyncProperty(fc.array(step, { maxLength: 150 }), async (steps) => {
        const house = new House();
        const ended = new Set<Guest>();
        let peak = house.gate.limit;
        for (const each of steps) {
          if (each.kind === 'come') house.come();
          else if (each.kind === 'run') await house.world.run(each.ms);
          else {
            const inside = house.entered.filter((guest) => !ended.has(guest));
            const guest = inside[each.which % Math.max(1, inside.length)];
            if (guest === undefined) continue;
            ended.add(guest);
            must(guest.epoch).end(each.outcome);
          }
          await house.world.run(0);
          const now = house.world.nowMs;
          const waiting = house.guests.filter(({ epoch }) => epoch === undefined);
          for (const { cameMs } of waiting) expect(now - cameMs).toBeLessThan(WAIT_MS);
          // No transaction may wait while there is a free slot.
          const byTurn = house.entered.filter(
            (guest) =>
              !ended.has(guest) &&
              now - must(guest.enteredMs) < INSIDE_MS &&
              must(guest.enteredMs) - guest.cameMs < WAIT_MS,
          );
          const inside = house.entered.filter(
            (guest) => !ended.has(guest) && now - must(guest.enteredMs) < INSIDE_MS,
          );
          if (waiting.length > 0) expect(inside.length).toBeGreaterThanOrEqual(house.gate.limit);
          peak = Math.max(peak, house.gate.limit);
          expect(byTurn.length).toBeLessThanOrEqual(peak);
          const names = house.entered.map(({ name }) => name);
          expect(names).toEqual([...names].sort((a, b) => a - b));
        }
      }),
      { numRuns: 200 },
    );
  });
});
