/** Finds the subscriptions that need an operator, from the status reports of a cluster's nodes. */
import type { SubscriptionStatus } from '../../../base/subscription-status.ts';
import type { Finding } from './findings.ts';
import { THRESHOLDS, formatDuration } from './findings.ts';
import type { NodeStatus } from './status.ts';

const WHERE_TO_LOOK =
  'as a superuser, run "SELECT error FROM quorate_subscriptions" in that database';

export function subscriptionFindings(nodes: readonly NodeStatus[]): readonly Finding[] {
  return nodes.flatMap(({ subscriptions = [] }) => subscriptions.flatMap(findingsOf));
}

function findingsOf({
  database,
  name,
  state,
  lagMs = 0,
  error,
  hint,
}: SubscriptionStatus): Finding[] {
  const warn = (id: Finding['id'], problem: string): Finding[] => [
    { id, severity: 'warning', text: `subscription ${name} in database ${database} ${problem}` },
  ];
  if (state === 'stopped')
    return warn(
      'subscription-stopped',
      `has stopped with ${error}: to see the row, ${WHERE_TO_LOOK}. ${hint}`,
    );
  if (error !== undefined)
    return warn(
      'subscription-retrying',
      `is retrying after ${error}: to see its text, ${WHERE_TO_LOOK}`,
    );
  if (state !== 'streaming' || lagMs <= THRESHOLDS.subscriptionLagMs) return [];
  const remedy =
    "look for lock waits in the console's Activity tab, and for large transactions on the publisher";
  return warn('subscription-behind', `is ${formatDuration(lagMs)} behind its publisher: ${remedy}`);
}
