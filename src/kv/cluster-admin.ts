/** What SQL asks of the cluster as a whole: who belongs to it, how many replicas there are, and what is being done. */
import type { Span } from '../base/span.ts';
import type { NodeInfo, RangeInfo } from './kv-client.ts';

export interface ShownNode extends NodeInfo {
  /** `HOST:PORT`, at which its peers find it. */
  readonly address: string;
  readonly state: 'active' | 'leaving' | 'dead';
  /** Ranges that name it. */
  readonly replicas: number;
  readonly leaders: number;
}

/** A range, or keys that are at no node that is up: of these neither id nor generation nor replicas are known. */
export interface ShownRange
  extends Span, Partial<Pick<RangeInfo, 'rangeId' | 'generation' | 'replicas'>> {
  readonly leader: RangeInfo['leader'];
  /** Undefined: it has no leader to ask. */
  readonly sizeBytes: number | undefined;
  /** What is being done with it, or why nothing can be; undefined: all is as it should be. */
  readonly why: string | undefined;
}

/** Each resolves when it is written down; what follows from it takes its time. They throw `RosterError` and `KvError`. */
export interface RosterChanges {
  /** `isReplaced`: though too few nodes would be left; its replicas wait for the next one. */
  decommission(id: number, options: { readonly isReplaced: boolean }): Promise<void>;
  recommission(id: number): Promise<void>;
  setCopies(copies: number): Promise<void>;
}

export interface ClusterAdmin {
  readonly roster: RosterChanges;
  showNodes(): Promise<readonly ShownNode[]>;
  /** Those without a majority, too. */
  showRanges(span: Span, signal: AbortSignal): Promise<readonly ShownRange[]>;
}
