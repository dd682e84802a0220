/**
 * The replication slots that one session holds: its temporary slots, and the slot that its running command or function
 * uses. Slot operations run in transactions of their own, so a rollback does not undo them.
 */
import type { KvAdvisoryLock } from '../../../base/kv/kv-advisory-lock.ts';
import { KvError } from '../../../base/kv/kv-errors.ts';
import { SqlError } from '../../errors/sql-error.ts';
import { SQLSTATE } from '../../errors/sqlstate.ts';
import type { ActiveSlot, ActiveSlots } from './active-slots.ts';
import {
  checkSlotName,
  requirePlugin,
  slotInUse,
  undefinedSlot,
} from '../../catalog/replication/slot-errors.ts';
import { dropIfOrphaned, lockSlot, processHolding } from '../../catalog/replication/slot-lock.ts';
import type { Slot, SlotDefinition, SlotProgress } from '../../catalog/replication/slot-rows.ts';
import { SlotStore } from '../../catalog/replication/slot-store.ts';
import type { WalSender } from './wal-sender.ts';
import type { ExportedSnapshot } from '../../activity/known-session.ts';
import type { SharedState } from '../../session/node/shared-state.ts';
import type { SessionOptions } from '../../session/session-api.ts';
import type { AdvisoryLocks } from '../../session/transaction/advisory-locks.ts';

interface SlotSession {
  readonly shared: Pick<SharedState, 'catalogCache' | 'env' | 'kv'>;
  readonly options: SessionOptions;
  readonly advisory: AdvisoryLocks;
  readonly signal: AbortSignal;
}

export interface NewSlotOptions {
  readonly name: string;
  readonly plugin: string;
  readonly isTemporary: boolean;
  readonly hasSnapshot?: boolean;
  readonly source?: SlotDefinition;
}

/** A slot that the session has locked and claimed. */
export interface ClaimedSlot {
  readonly slot: Slot;
  /** Stores progress. A cancellation does not interrupt it. */
  readonly store: (progress: SlotProgress) => Promise<void>;
}

interface HeldSlot extends ActiveSlot {
  readonly definition: Pick<SlotDefinition, 'id' | 'name'>;
  readonly lock: KvAdvisoryLock;
}

export class SessionSlots {
  /** The stream that the session is sending. */
  sender: { readonly slotId: string; readonly stream: WalSender } | undefined;
  /** The snapshot that the last command has exported. */
  exported: ExportedSnapshot | undefined;
  readonly #ctx: SlotSession;
  readonly #active: ActiveSlots;
  /** The session's temporary slots by id. */
  readonly #temporary = new Map<string, HeldSlot>();
  #running: Promise<unknown> | undefined;

  constructor(ctx: SlotSession, active: ActiveSlots) {
    this.#ctx = ctx;
    this.#active = active;
  }

  create(options: NewSlotOptions): Promise<Slot> {
    return this.#run(async () => {
      const { shared, signal } = this.#ctx;
      const { name, isTemporary, hasSnapshot = false, source } = options;
      checkSlotName(name);
      const plugin = requirePlugin(options.plugin);
      const namesake = await this.#store().find(name);
      if (namesake?.isTemporary === true) await dropIfOrphaned(shared.kv, namesake, signal);
      const id = Buffer.from(shared.env.random.bytes(8)).toString('hex');
      const { database } = source ?? shared.catalogCache;
      if (isTemporary) this.#temporary.set(id, await this.#lock({ id, name }));
      try {
        const definition = { name, id, database, plugin, isTemporary };
        return await this.#store().create({ ...definition, hasSnapshot, source });
      } catch (error) {
        await this.#releaseTemporary(id);
        throw error;
      }
    });
  }

  /** `checkAccess` is called after the wait for the slot. */
  drop(name: string, waitsForever: boolean, checkAccess: () => void): Promise<void> {
    return this.#run(async () => {
      const slot = await this.find(name);
      const drop = (): Promise<void> => {
        checkAccess();
        return this.#store().drop(slot);
      };
      await this.#whileLocked(slot, drop, waitsForever);
      await this.#releaseTemporary(slot.id);
    });
  }

  /** Runs `work` as the only consumer of a slot of the session's database. */
  consume<T>(name: string, work: (claimed: ClaimedSlot) => Promise<T>): Promise<T> {
    return this.#run(async () => {
      const { kv, catalogCache } = this.#ctx.shared;
      const found = await this.find(name);
      if (found.database !== catalogCache.database) {
        const message = `replication slot "${name}" was not created in this database`;
        throw new SqlError(SQLSTATE.OBJECT_NOT_IN_PREREQUISITE_STATE, message);
      }
      return this.#whileLocked(found, () => this.#asConsumer(found, String(kv.uniqueInt()), work));
    });
  }

  async find(name: string): Promise<Slot> {
    const slot = await this.#store().find(name);
    if (slot === undefined) throw undefinedSlot(name);
    return slot;
  }

  /** Drops the temporary slots, once the running operation has seen the session's end. */
  close(): void {
    this.exported = undefined;
    if (this.#running === undefined && this.#temporary.size === 0) return;
    this.#active.noteClosing(this.#dropTemporary());
  }

  async #dropTemporary(): Promise<void> {
    await Promise.allSettled([this.#running]);
    const store = this.#store(new AbortController().signal);
    for (const [id, { definition }] of [...this.#temporary]) {
      // After a failure the slot's lock is free, so the sweeper drops it.
      await Promise.allSettled([store.drop(definition)]);
      await this.#releaseTemporary(id);
    }
  }

  async #run<T>(operation: () => Promise<T>): Promise<T> {
    const running = this.#active.whenClosed(this.#ctx.signal).then(() => {
      this.#ctx.signal.throwIfAborted();
      return operation();
    });
    this.#running = running;
    try {
      return await running;
    } finally {
      this.#running = undefined;
    }
  }

  async #asConsumer<T>(
    definition: SlotDefinition,
    token: string,
    work: (claimed: ClaimedSlot) => Promise<T>,
  ): Promise<T> {
    const slot = await this.#store().claim(definition, token);
    const uninterrupted = this.#store(new AbortController().signal);
    const store = (progress: SlotProgress): Promise<void> => {
      return uninterrupted.advance(slot, progress);
    };
    try {
      return await work({ slot, store });
    } catch (error) {
      // Missing history usually means that the slot is lost, which has a more helpful error.
      if (error instanceof KvError && error.code === 'too_old') await this.#store().check(slot);
      throw error;
    }
  }

  async #whileLocked<T>(slot: Slot, work: () => Promise<T>, waitsForever = false): Promise<T> {
    if (this.#temporary.has(slot.id)) return work();
    const held = await this.#lock(slot, waitsForever);
    try {
      if (!slot.isTemporary) return await work();
      // The lock was free, so the slot's session has ended.
      await this.#store().drop(slot);
      throw undefinedSlot(slot.name);
    } finally {
      await this.#release(held);
    }
  }

  async #lock(definition: HeldSlot['definition'], waitsForever = false): Promise<HeldSlot> {
    const { shared, options, advisory, signal } = this.#ctx;
    const { id: slotId, name } = definition;
    const { processId } = options;
    const onLost = (): void => options.onFatal(lockLost(name));
    const request = { group: advisory.group, processId, onLost, waitsForever, signal };
    const lock = await lockSlot(shared.kv, slotId, request);
    if (lock === undefined) throw slotInUse(name, await processHolding(shared.kv, slotId));
    const report: HeldSlot['report'] = () => {
      const sender = this.sender?.slotId === slotId ? this.sender.stream.report() : undefined;
      return { slotId, pid: processId, sender };
    };
    const held = { definition, lock, report };
    this.#active.held.add(held);
    return held;
  }

  async #release(held: HeldSlot): Promise<void> {
    await held.lock.release();
    this.#active.held.delete(held);
  }

  async #releaseTemporary(id: string): Promise<void> {
    const held = this.#temporary.get(id);
    this.#temporary.delete(id);
    if (held !== undefined) await this.#release(held);
  }

  #store(signal = this.#ctx.signal): SlotStore {
    return new SlotStore(this.#ctx.shared.kv, signal);
  }
}

function lockLost(name: string): SqlError {
  const message = `terminating connection because the node lost contact with the cluster and cannot keep replication slot "${name}"`;
  return new SqlError(SQLSTATE.ADMIN_SHUTDOWN, message, {
    severity: 'FATAL',
    hint: 'Connect to another node.',
  });
}
