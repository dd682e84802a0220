/**
 * Charges the buffers of all connections, mostly output that the clients have not read. New output is charged at once.
 * What has left the node is found by measuring again, because the sockets do not report it.
 */
import type { KeyMemory } from '../../../../sql/coord/keys/key-memory.ts';
import type { Env } from '../../../../base/env/env.ts';
import type { EtcdConnection } from './etcd-connection.ts';

const MEASURE_AFTER_BYTES = 2 ** 20;
/** Measuring visits every connection, so refusals of memory cause it at most this often. */
const MEASURE_INTERVAL_MS = 5;
/** While memory is short, a connection is closed if its client has hardly read for this long. */
const STALL_MAX_MS = 5000;
/** Closing a connection with less output than this would not help. */
const STALLED_BYTES_MIN = 16 * 1024;
/** One check closes stalled connections until it has freed this fraction of the SQL budget. */
const FREED_FRACTION = 1 / 8;

export interface BufferOwners {
  readonly connections: ReadonlySet<EtcdConnection>;
  close(connection: EtcdConnection): void;
}

export class ConnectionBuffers {
  readonly #env: Env;
  readonly #memory: KeyMemory;
  readonly #owners: BufferOwners;
  #addedBytes = 0;
  #measuredMs = -Infinity;
  #isLimitDue = false;

  constructor(env: Env, memory: KeyMemory, owners: BufferOwners) {
    this.#env = env;
    this.#memory = memory;
    this.#owners = owners;
    memory.measureOutput = () => {
      if (env.clock.monotonicMs() - this.#measuredMs >= MEASURE_INTERVAL_MS) this.measure();
    };
  }

  add(bytes: number): void {
    const memory = this.#memory;
    memory.setOutput(memory.outputBytes + bytes);
    this.#addedBytes += bytes;
    if (this.#addedBytes < MEASURE_AFTER_BYTES || this.#isLimitDue) return;
    // The caller is in the middle of a write, and does not expect its connection to close.
    this.#isLimitDue = true;
    this.#env.scheduler.defer(() => this.#limit());
  }

  measure(): void {
    let bytes = 0;
    for (const each of this.#owners.connections) bytes += each.unsentBytes + each.unparsedBytes;
    this.#memory.setOutput(bytes);
    this.#measuredMs = this.#env.clock.monotonicMs();
  }

  check(nowMs: number): void {
    this.#limit();
    const stalled = [...this.#owners.connections].filter(
      (each) => each.measureStall(nowMs) >= STALL_MAX_MS && each.unsentBytes >= STALLED_BYTES_MIN,
    );
    if (this.#memory.isShort)
      this.#closeLargest(stalled, this.#memory.budgetBytes * FREED_FRACTION);
  }

  /** Only small responses can take the output beyond the limit, because large ones reserve their memory first. */
  #limit(): void {
    this.#isLimitDue = false;
    this.#addedBytes = 0;
    this.measure();
    const { outputBytes, largeBytesMax } = this.#memory;
    if (outputBytes > largeBytesMax)
      this.#closeLargest([...this.#owners.connections], outputBytes - largeBytesMax);
  }

  #closeLargest(connections: readonly EtcdConnection[], wantedBytes: number): void {
    if (connections.length === 0) return;
    const sized = connections.map((each) => ({
      each,
      bytes: each.unsentBytes + each.unparsedBytes,
    }));
    let freedBytes = 0;
    for (const { each, bytes } of sized.sort((a, b) => b.bytes - a.bytes)) {
      if (freedBytes >= wantedBytes) break;
      freedBytes += bytes;
      this.#owners.close(each);
    }
    this.measure();
  }
}
