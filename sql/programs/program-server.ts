/**
 * Runs the row programs that gateways send to this node as the leader of their keys. They run without a session, and
 * without parsing or planning a statement. The gateway has checked privileges. If a program fails here, the gateway
 * runs it again and reports the error.
 */
import { must } from '../../base/assert.ts';
import { ByteDecodeError, ByteReader, ByteWriter } from '../../base/bytes.ts';
import type { TableFence } from '../../base/kv/kv-txn.ts';
import { KvError } from '../../base/kv/kv-errors.ts';
import { PROGRAM_TAG, type ProgramRunner, type RowTxn } from '../../base/kv/row-programs.ts';
import { abandon, isPromise } from '../../base/maybe-promise.ts';
import { wait, run, type Steps } from '../../base/steps.ts';
import type { Descriptor, TableDescriptor } from '../catalog/descriptors.ts';
import { NO_MEMO, NO_ROW } from '../compile/frame.ts';
import { PeerKeyPrograms } from '../coord/keys/key-program.ts';
import { SqlError } from '../errors/sql-error.ts';
import { linkOf } from '../exec/constraints/foreign-key-link.ts';
import { writeRow } from '../exec/spill/datum-codec.ts';
import { codecOf } from '../exec/tables/table-codec.ts';
import type { RowTriggerHost } from '../exec/triggers/trigger-host.ts';
import { append, readEntries } from '../notifications/queue-rows.ts';
import { rowBytes } from '../types/datum-size.ts';
import { decodeBody, decodeChange, type ReceivedChange } from './change-codec.ts';
import { programContext, type ProgramClock } from './no-session.ts';
import { CompiledChange, type ChangeArguments } from './row-change.ts';
import { LEADER_LOCK, applyInsert, decodeInsert } from './row-effects.ts';
import type { CachePool } from '../../base/cache/cache-pool.ts';
import { SizedCache } from '../../base/cache/sized-cache.ts';
import { usedDescriptorBytes } from '../catalog/store/descriptor-size.ts';
import { threshold } from '../../base/thresholds.ts';

const CHANGES_MAX = threshold('program-server.CHANGES_MAX', 4096, 1);
/** Estimated size of a compiled change for each character of its body. */
const CHARACTER_BYTES = 64;
/** A leader refuses a program from another node whose RETURNING row is larger. */
const RESULT_BYTES_MAX = threshold('program-server.RESULT_BYTES_MAX', 1 << 20, 32);
/** How long programs wait for the descriptor of their table to be loaded. */
const LOAD_WAIT_MS = 250;

export interface ProgramHost {
  cached(id: number): Descriptor | undefined;
  /** Reads the newest descriptor into the node's cache. */
  load(id: number): Promise<void>;
  after(delayMs: number, task: () => void): unknown;
  triggersOf(tableId: number, searchPath: readonly string[], clock: ProgramClock): RowTriggerHost;
  readonly countScans: ChangeArguments['countScans'];
  /** True if sessions offload costly calls. Such a call then makes a program fail here. */
  readonly offloads: boolean;
}

/** Stops a program that needs another version of a table than the node has cached. */
class OtherVersion extends Error {
  override readonly name = 'OtherVersion';
  /** Set if the cached version is older or missing. */
  loading: Promise<void> | undefined;
}

const out = new ByteWriter();

export class ProgramServer {
  readonly #host: ProgramHost;
  readonly #changes: SizedCache<CompiledChange>;
  readonly #loading = new Map<number, Promise<void>>();
  readonly #keyPrograms = new PeerKeyPrograms((fence) => codecOf(this.#tableAt(fence)));

  constructor(host: ProgramHost, pool: CachePool) {
    this.#changes = new SizedCache(
      CHANGES_MAX.value,
      pool,
      ({ table }) => host.cached(table.id) !== table,
    );
    this.#host = host;
  }

  readonly run: ProgramRunner = (bytes, txn) => {
    try {
      const result = run(this.#interpret(bytes, txn));
      if (!isPromise(result)) return result;
      abandon(result);
    } catch (error) {
      if (error instanceof OtherVersion) return error.loading ?? false;
      if (!(error instanceof SqlError || error instanceof ByteDecodeError)) throw error;
    }
    return false;
  };

  *#interpret(bytes: Uint8Array, txn: RowTxn): Steps<boolean | Uint8Array | 'needs body'> {
    const reader = new ByteReader(bytes);
    switch (reader.u8()) {
      case PROGRAM_TAG.effects: {
        const effects = decodeInsert(reader);
        return yield* wait(applyInsert(txn, effects.table, effects));
      }
      case PROGRAM_TAG.etcd:
        return yield* this.#keyPrograms.run(bytes, txn);
      case PROGRAM_TAG.change:
        return yield* this.#change(decodeChange(reader), txn);
      case PROGRAM_TAG.notify:
        return yield* append(txn, readEntries(reader));
      default:
        return false;
    }
  }

  *#change(received: ReceivedChange, txn: RowTxn): Steps<boolean | Uint8Array | 'needs body'> {
    const { hash, parameters, clock } = received;
    const known = this.#changes.get(hash);
    if (received.body === '' && known === undefined) return 'needs body';
    if (clock === undefined) return false;
    const compiled = known ?? this.#compile(received);
    const { table, change } = compiled;
    const ctx = programContext(clock, this.#host.offloads);
    const args: ChangeArguments = {
      frame: { execution: undefined, parameters, ctx, outer: NO_ROW, memo: NO_MEMO },
      key: received.key,
      row: change.kind === 'upsert' ? received.row : undefined,
      links: received.referenced.map((fence, i) =>
        linkOf(table, must(table.foreignKeys[i]), this.#tableAt(fence)),
      ),
      lock: LEADER_LOCK,
      triggers:
        change.triggers.length === 0
          ? undefined
          : this.#host.triggersOf(this.#tableAt(received.table).id, received.searchPath, clock),
      countScans: this.#host.countScans,
      write: compiled.write,
    };
    const row = yield* wait(compiled.run(txn, args));
    const hasMetConflict = args.write !== compiled.write;
    if (row === undefined || (row.length === 0 && !hasMetConflict)) return row !== undefined;
    if (rowBytes(row) > RESULT_BYTES_MAX.value) return false;
    out.reset();
    writeRow(out, row);
    // One more byte says that an upsert has updated its row.
    if (hasMetConflict) out.u8(1);
    return out.take();
  }

  #compile({ hash, body, table: fence }: ReceivedChange): CompiledChange {
    const table = this.#tableAt(fence);
    const compiled = new CompiledChange(table, decodeBody(body, table));
    this.#changes.set(hash, compiled, body.length * CHARACTER_BYTES + usedDescriptorBytes(table));
    return compiled;
  }

  #tableAt({ tableId, version }: TableFence): TableDescriptor {
    const table = this.#host.cached(tableId);
    if (table?.kind === 'table' && table.version === version) return table;
    const stop = new OtherVersion();
    if ((table?.version ?? 0) < version)
      stop.loading = this.#loading.get(tableId) ?? this.#load(tableId);
    throw stop;
  }

  #load(id: number): Promise<void> {
    const loaded = new Promise<void>((resolve) => {
      this.#host.after(LOAD_WAIT_MS, resolve);
      void this.#host
        .load(id)
        .catch((error: unknown) => {
          if (!(error instanceof KvError)) throw error;
        })
        .finally(() => {
          this.#loading.delete(id);
          resolve();
        });
    });
    this.#loading.set(id, loaded);
    return loaded;
  }
}
