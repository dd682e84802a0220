/** Injects faults into the backup stores: single calls that fail or stall, outages, and periods without free space. */
import type { MemoryStores } from '../memory-stores.ts';
import type { SimWorld } from '../world.ts';

const CALL_FAULTS = ['error', 'denied', 'lost_reply', 'lost_reply', 'repeated', 'stall'] as const;
/** A backup makes dozens of calls, so even a low rate fails many backups. */
const RATES = [0, 0.005, 0.03];
/** Stalls and outages can outlast both the retention and the time after which another node takes a job over. */
const LONGEST_MS = 12_000;

/** Returns a function that ends the faults. */
export function injectStoreFaults(world: SimWorld, stores: MemoryStores): () => void {
  const { random } = world;
  const rate = RATES[random.int(0, RATES.length - 1)] ?? 0;
  let period: 'normal' | 'down' | 'read-only' | 'full' | 'slow manifests' = 'normal';
  stores.delayMs = () => random.int(1, 8);
  stores.fault = ({ kind, path }) => {
    if (period === 'down' || (period === 'read-only' && kind === 'create')) return 'error';
    if (period === 'slow manifests' && kind === 'create' && path.includes('/manifests/'))
      return { stallMs: random.int(1, LONGEST_MS) };
    if (random.next() >= rate) return undefined;
    const fault = CALL_FAULTS[random.int(0, CALL_FAULTS.length - 1)];
    return fault === 'stall' ? { stallMs: random.int(1, LONGEST_MS) } : fault;
  };
  const nextPeriod = (): void => {
    const faulty = (['down', 'read-only', 'full', 'slow manifests'] as const)[random.int(0, 3)];
    period = period === 'normal' && faulty !== undefined ? faulty : 'normal';
    stores.capacityBytes = period === 'full' ? stores.sizeBytes + random.int(-500, 2000) : Infinity;
    const lengthMs = period === 'normal' ? random.int(3000, 15_000) : random.int(500, 7000);
    timer = world.after(lengthMs, nextPeriod);
  };
  let timer = world.after(random.int(1000, 10_000), nextPeriod);
  return () => {
    timer.fn = undefined;
    stores.fault = () => undefined;
    stores.capacityBytes = Infinity;
  };
}
