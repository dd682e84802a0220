/** What the parts of the key store need from their node. */
import type { KvClient } from '../../../src/base/kv/kv-client.ts';
import type { Timer } from '../../../src/base/kv/shared-feed/change-source.ts';
import type { KeyMemory } from './key-memory.ts';

export interface StorePorts {
  readonly kv: KvClient;
  readonly memory: KeyMemory;
  readonly clock: { monotonicMs(): number };
  readonly scheduler: {
    after(delayMs: number, fn: () => void): Timer;
    defer(fn: () => void): void;
  };
  /** Aborted when the node stops. Short requests use it, because a signal for each call would be costly. */
  readonly signal: AbortSignal;
}
