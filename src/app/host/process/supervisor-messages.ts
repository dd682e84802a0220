/** The messages with which a supervisor reloads and watches its nodes (ipc-channel.ts). */

export const SUPERVISOR_TOPIC = 'supervisor';

/** The environment variable that marks a supervised node. Its value is the supervisor's data directory. */
export const HOST_DIR = 'QUORATE_HOST_DIR';
/** The environment variable with the rules file that was in force before this process. The file must still exist. */
export const LAST_RULES_FILE = 'QUORATE_LAST_RULES_FILE';

/** How long a supervisor waits for a node to reload. */
export const RELOAD_MAX_MS = 5000;

/** A node answers `reload` with a `ReloadResult`, and `ping` with whether it is ready. */
export interface ToNode {
  readonly kind: 'reload' | 'ping';
}

/**
 * A node sends `started` as soon as it handles messages, before it accepts any client. The supervisor answers `reload`
 * with the `ReloadFailure`s of all its nodes.
 */
export type ToSupervisor =
  | { readonly kind: 'started'; readonly rulesFile: string | undefined }
  | { readonly kind: 'reload' };

export interface ReloadResult {
  /** The file whose rules are in force now, or undefined for the built-in rules. */
  readonly rulesFile: string | undefined;
  /** Why a file was not loaded, if one was not. */
  readonly problem: string | undefined;
}

export interface ReloadFailure {
  readonly node: number;
  readonly kind: 'file' | 'unreachable';
  readonly cause: string;
}

/** Names each node and its cause. Nodes with the same cause are listed together. */
export function describeFailures(failures: readonly ReloadFailure[]): string {
  const parts = [...new Set(failures.map(({ cause }) => cause))].map((cause) => {
    const nodes = failures.filter((each) => each.cause === cause);
    return `${nodes.map(({ node }) => `node ${node}`).join(', ')}: ${cause}`;
  });
  return `could not reload the configuration of ${parts.join('; ')}`;
}
