/**
 * The definitions of subscriptions. All databases share one list. It is stored in the roles
 * descriptor, which every node caches, so a node learns of a subscription without polling. What changes while a
 * subscription runs is in separate rows (subscription-rows.ts).
 */
import type { RolesDescriptor } from './roles-descriptor.ts';

export interface Subscription {
  readonly oid: number;
  /** The OID of the database that receives the changes. */
  readonly database: number;
  readonly name: string;
  readonly owner: number;
  readonly isEnabled: boolean;
  /** A connection string in libpq's format. It may contain a password, so no message may quote it. */
  readonly connection: string;
  readonly publications: readonly string[];
  /** Undefined for `slot_name = NONE`. Such a subscription cannot be enabled. */
  readonly slotName: string | undefined;
  readonly isBinary: boolean;
  /** Only shown. A transaction is always requested after its commit. */
  readonly isStreaming: boolean;
  /** Only shown. Every commit is durable on a majority. */
  readonly synchronousCommit: string;
  readonly disablesOnError: boolean;
  /** `none` asks the publisher to leave out the changes that it has itself received through a subscription. */
  readonly origin: 'any' | 'none';
  /** The source transaction whose commit record is at this position is not applied. */
  readonly skipLsn: bigint | undefined;
  /** Only the source transactions whose commit record lies below this position are applied. */
  readonly stopLsn: bigint | undefined;
}

export function subscriptionsOf({ subscriptions = [] }: RolesDescriptor): readonly Subscription[] {
  return subscriptions;
}

export function subscriptionsIn(roles: RolesDescriptor, database: number): readonly Subscription[] {
  return subscriptionsOf(roles).filter((each) => each.database === database);
}

export function subscriptionWithOid(roles: RolesDescriptor, oid: number): Subscription | undefined {
  return subscriptionsOf(roles).find((each) => each.oid === oid);
}

/** Adds a subscription, or replaces the one with its OID. */
export function withSubscription(roles: RolesDescriptor, changed: Subscription): RolesDescriptor {
  const others = subscriptionsOf(roles).filter(({ oid }) => oid !== changed.oid);
  return { ...roles, subscriptions: [...others, changed].sort((a, b) => a.oid - b.oid) };
}
