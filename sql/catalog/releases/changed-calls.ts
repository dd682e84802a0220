/** The built-in functions and operators whose behavior a release has changed, since `OLDEST_PEER_VERSION`. */
import type { Addition } from '../../errors/upgraded.ts';
import type { Collation } from '../../types/sql-type.ts';

export interface Finding extends Addition {
  /**
   * True if older releases accept the feature, but compute other results for some values. That matters only where the
   * results are stored.
   */
  readonly isCorrection?: true;
}

export interface ChangedCall extends Finding {
  /** Function names and operator symbols, such as `initcap`, or `~~*` and `!~~*` for ILIKE. */
  readonly names: readonly string[];
  /** Set if the behavior has changed only in some collations. */
  readonly inCollation?: (collation: Collation) => boolean;
}

/** Release 8 has changed none. */
export const CHANGED_CALLS: ChangedCall[] = [];
