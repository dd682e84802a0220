/** What the parts of the key store need from their node. */
import type { KvClient } from '../../../base/kv/kv-client.ts';
import type { KeyMemory, TimePorts } from './key-memory.ts';

export interface StorePorts extends TimePorts {
  readonly kv: KvClient;
  readonly memory: KeyMemory;
  /** Aborted when the node stops. Short requests use it, because a signal for each call would be costly. */
  readonly signal: AbortSignal;
}
