/** The interface through which `quorate status` and `quorate doctor` read the state of the nodes. */
import type { CatalogProblem } from '../../../../sql/monitoring/catalog-check.ts';
import type { Finding } from '../../../app/admin/findings.ts';
import type { QueriedNode } from '../../../app/admin/status.ts';
import type { WireClient } from '../../../app/client/wire-client.ts';

export interface Survey {
  /** `host` is the one through which the user reaches the node, if that is known. */
  readonly nodes: readonly (QueriedNode & { readonly host?: string })[];
  /** The other members, whose statuses one of `nodes` has passed on. */
  readonly others?: readonly QueriedNode[];
  /** What the source itself has found out. */
  readonly findings: readonly Finding[];
}

/** Returns every node that the survey has seen, directly or through another. */
export function allNodesOf({ nodes, others = [] }: Survey): readonly QueriedNode[] {
  return [...nodes, ...others];
}

export interface StatusSource {
  survey(): Promise<Survey>;
  /** Rejects with the reason if the check could not run. */
  checkCatalogs(): Promise<readonly CatalogProblem[]>;
  /** Returns a connection for looking up names, if one can be had without troubling the user. */
  sql(): Promise<WireClient | undefined>;
  close(): void;
}
