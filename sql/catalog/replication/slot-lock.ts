/**
 * The cluster-wide lock that admits one consumer to a slot. The session of a temporary slot takes it before it creates
 * the slot, and holds it until the slot is dropped. A temporary slot whose lock is free has therefore lost its session.
 */
import type { AdvisoryLockOptions, KvAdvisoryLock } from '../../../base/kv/kv-advisory-lock.ts';
import type { KvClient } from '../../../base/kv/kv-client.ts';
import { KvError } from '../../../base/kv/kv-errors.ts';
import type { SlotDefinition } from './slot-rows.ts';
import { SlotStore } from './slot-store.ts';

/** The first byte of the lock names. SQL's advisory locks use 1 and 2. */
const LOCK_CLASS = '\x10';
/** How long to wait for the lock. A consumer that has just disconnected still holds it to store its position. */
const HANDOVER_MS = 1000;

export interface SlotLockRequest extends AdvisoryLockOptions {
  readonly waitsForever?: boolean;
  readonly signal: AbortSignal;
}

export function isSlotLock(name: string): boolean {
  return name.startsWith(LOCK_CLASS);
}

function lockName(slotId: string): string {
  return LOCK_CLASS + Buffer.from(slotId, 'hex').toString('latin1');
}

/** Returns undefined if another session holds the lock. */
export async function lockSlot(
  kv: Pick<KvClient, 'advisoryLock'>,
  slotId: string,
  request: SlotLockRequest,
): Promise<KvAdvisoryLock | undefined> {
  const lock = kv.advisoryLock(lockName(slotId), request);
  const timeoutMs = request.waitsForever === true ? 0 : HANDOVER_MS;
  try {
    await lock.acquire('update', { wait: 'block', timeoutMs, signal: request.signal });
    return lock;
  } catch (error) {
    await lock.release();
    if (error instanceof KvError && error.code === 'lock_timeout') return undefined;
    throw error;
  }
}

export async function processHolding(
  kv: Pick<KvClient, 'listAdvisoryLocks'>,
  slotId: string,
): Promise<number | undefined> {
  return (await kv.listAdvisoryLocks()).find(({ name }) => name === lockName(slotId))?.processId;
}

/** Drops a temporary slot if its session has ended without dropping it, as when its node has died. */
export async function dropIfOrphaned(
  kv: Pick<KvClient, 'advisoryLock' | 'begin'>,
  slot: SlotDefinition,
  signal: AbortSignal,
): Promise<void> {
  const lock = kv.advisoryLock(lockName(slot.id), {
    group: {},
    processId: 0,
    onLost: () => undefined,
  });
  try {
    await lock.acquire('update', { wait: 'nowait', timeoutMs: 0, signal });
    await new SlotStore(kv, signal).drop(slot);
  } catch (error) {
    if (!(error instanceof KvError) || error.code !== 'lock_not_available') throw error;
  } finally {
    await lock.release();
  }
}
