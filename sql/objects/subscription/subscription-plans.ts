/**
 * Checks CREATE, ALTER and DROP SUBSCRIPTION against the catalog, and says what each has to do. A plan changes nothing.
 * A statement that talks to the publisher makes its plan before that, and again in the transaction that writes it.
 */
import type { Steps } from '../../../base/steps.ts';
import { denied, notOwner } from '../../catalog/roles/denials.ts';
import type { RolesDescriptor } from '../../catalog/roles/roles-descriptor.ts';
import type { Subscription } from '../../catalog/roles/subscriptions.ts';
import { subscriptionsIn, subscriptionsOf } from '../../catalog/roles/subscriptions.ts';
import { changedOwner } from '../../ddl/names/role-names.ts';
import type { SchemaEditor } from '../../ddl/schema-editor.ts';
import { SqlError, invalidParameterValue, syntaxError } from '../../errors/sql-error.ts';
import { SQLSTATE } from '../../errors/sqlstate.ts';
import type {
  AlterSubscription,
  CreateSubscription,
  PublicationListChange,
  SubscriptionStatement,
} from '../../parser/ast/ast-subscriptions.ts';
import { formatLsn } from '../../catalog/replication/lsn.ts';
import { SubscriptionRows } from '../../catalog/replication/subscription-rows.ts';
import { CREATE_OPTIONS, SETTABLE_OPTIONS, SubscriptionOptions } from './options.ts';

/** Subscriptions are limited because they are all stored in the roles descriptor. */
const SUBSCRIPTIONS_MAX = 100;
const CONNECTION_LENGTH_MAX = 8192;
const PUBLICATIONS_MAX = 1000;

export interface PlanPorts {
  /** Fails inside a transaction block or a routine. `what` names the statement. */
  requireTopLevel(what: string): void;
  checkConnection(text: string): void;
}

export type SubscriptionPlan = { readonly subscription: Subscription } & (
  | { readonly kind: 'write' | 'drop' | 'refresh sequences' }
  /** Writes the subscription together with the tables that its publications have now. */
  | { readonly kind: 'refresh'; readonly copiesData: boolean; readonly createsSlot: boolean }
);

/** Returns undefined if there is nothing to do. A new subscription has the OID 0. */
export function* planSubscription(
  editor: SchemaEditor,
  ports: PlanPorts,
  statement: SubscriptionStatement,
): Steps<SubscriptionPlan | undefined> {
  const roles = yield* editor.rolesInTxn();
  if (statement.kind === 'create subscription')
    return yield* planCreation(editor, ports, roles, statement);
  const { name } = statement;
  const isDrop = statement.kind === 'drop subscription';
  if (isDrop && statement.ifExists && findSubscription(editor, roles, name) === undefined) {
    editor.ports.notice('00000', `subscription "${name}" does not exist, skipping`);
    return undefined;
  }
  const subscription = yield* ownedSubscription(editor, roles, name);
  // An owner that is no longer a superuser could otherwise make a node connect to any address.
  yield* requireSuperuser(editor, isDrop ? 'drop' : 'alter');
  if (!isDrop) return yield* planChange(editor, ports, subscription, statement);
  if (subscription.slotName !== undefined) ports.requireTopLevel('DROP SUBSCRIPTION');
  return { kind: 'drop', subscription };
}

/** Resolves a subscription of the current database, and checks that the user owns it. */
export function* ownedSubscription(
  editor: SchemaEditor,
  roles: RolesDescriptor,
  name: string,
): Steps<Subscription> {
  const found = findSubscription(editor, roles, name);
  if (found === undefined)
    throw new SqlError(SQLSTATE.UNDEFINED_OBJECT, `subscription "${name}" does not exist`);
  if ((yield* editor.userPrivileges()).owns(found)) return found;
  throw notOwner('subscription', name);
}

export function ownerMustBeSuperuser({ name }: Subscription): SqlError {
  return denied(`permission denied to change owner of subscription "${name}"`).with({
    hint: 'The owner of a subscription must be a superuser.',
  });
}

/** Checks that the cluster can have this many subscriptions. */
export function checkSubscriptionCount(count: number): void {
  if (count <= SUBSCRIPTIONS_MAX) return;
  const message = `a cluster can have at most ${SUBSCRIPTIONS_MAX} subscriptions`;
  throw new SqlError(SQLSTATE.PROGRAM_LIMIT_EXCEEDED, message);
}

function* planCreation(
  editor: SchemaEditor,
  ports: PlanPorts,
  roles: RolesDescriptor,
  { name, connection, publications, options: given }: CreateSubscription,
): Steps<SubscriptionPlan> {
  const options = new SubscriptionOptions(editor, given, CREATE_OPTIONS);
  const connects = options.flag('connect') ?? true;
  const subscription = options.appliedTo({
    oid: 0,
    database: editor.catalog.database,
    name,
    owner: editor.ports.user.oid,
    isEnabled: options.flag('enabled') ?? connects,
    connection,
    publications,
    slotName: name,
    isBinary: false,
    isStreaming: false,
    synchronousCommit: 'off',
    disablesOnError: false,
    origin: 'any',
    skipLsn: undefined,
    stopLsn: undefined,
  });
  for (const option of connects ? [] : (['enabled', 'create_slot', 'copy_data'] as const))
    if (options.flag(option) === true) throw exclusive('connect = false', option);
  const needSlot = subscription.slotName === undefined && connects;
  for (const option of needSlot ? (['enabled', 'create_slot'] as const) : []) {
    if (options.flag(option) === true) throw exclusive('slot_name = NONE', option);
    if (options.flag(option) === undefined)
      throw syntaxError(`subscription with slot_name = NONE must also set ${option} = false`);
  }
  const createsSlot = options.flag('create_slot') ?? connects;
  const copiesData = options.flag('copy_data') ?? true;
  if (createsSlot) ports.requireTopLevel('CREATE SUBSCRIPTION ... WITH (create_slot = true)');
  yield* requireSuperuser(editor, 'create');
  requireFreeName(editor, roles, name);
  checkSubscriptionCount(subscriptionsOf(roles).length + 1);
  checkConnection(ports, connection);
  checkPublicationList(publications);
  if (connects) return { kind: 'refresh', subscription, copiesData, createsSlot };
  editor.ports.warn(
    SQLSTATE.WARNING,
    'tables were not subscribed, you will have to run ALTER SUBSCRIPTION ... REFRESH PUBLICATION to subscribe the tables',
  );
  return { kind: 'write', subscription };
}

function* planChange(
  editor: SchemaEditor,
  ports: PlanPorts,
  before: Subscription,
  { change }: AlterSubscription,
): Steps<SubscriptionPlan | undefined> {
  const write = (changes: Partial<Subscription>): SubscriptionPlan => {
    return { kind: 'write', subscription: { ...before, ...changes } };
  };
  const { txn, catalog } = editor.ports;
  const rows = new SubscriptionRows(before.oid);
  switch (change.kind) {
    case 'connection':
      checkConnection(ports, change.connection);
      return write({ connection: change.connection });
    case 'set': {
      const after = new SubscriptionOptions(editor, change.options, SETTABLE_OPTIONS).appliedTo(
        before,
      );
      if (after.slotName !== undefined || !before.isEnabled) return write(after);
      throw wrongState('cannot set slot_name = NONE for enabled subscription');
    }
    case 'enable': {
      if (before.slotName === undefined)
        throw wrongState('cannot enable subscription that does not have a slot name');
      const isStopped = (yield* catalog.withoutReadSet(rows.claim(txn)))?.stop !== undefined;
      return before.isEnabled && !isStopped ? undefined : write({ isEnabled: true });
    }
    case 'disable':
      return write({ isEnabled: false });
    case 'skip': {
      const skipLsn =
        new SubscriptionOptions(editor, change.options, ['lsn']).lsn('lsn') ?? undefined;
      const { appliedLsn } = yield* catalog.withoutReadSet(rows.progress(txn));
      if (skipLsn === undefined || skipLsn >= appliedLsn) return write({ skipLsn });
      throw invalidParameterValue(
        `skip WAL location (LSN ${formatLsn(skipLsn)}) must be greater than origin LSN ${formatLsn(appliedLsn)}`,
      );
    }
    case 'rename':
      requireFreeName(editor, yield* editor.rolesInTxn(), change.to);
      return write({ name: change.to });
    case 'owner': {
      const owner = yield* changedOwner(editor, change.owner);
      if (owner === undefined || owner.oid === before.owner) return undefined;
      if (owner.isSuperuser) return write({ owner: owner.oid });
      throw ownerMustBeSuperuser(before);
    }
    case 'publications':
      return planPublications(editor, ports, before, change);
    case 'refresh': {
      if (!before.isEnabled)
        throw wrongState(
          'ALTER SUBSCRIPTION ... REFRESH is not allowed for disabled subscriptions',
        );
      const options = new SubscriptionOptions(editor, change.options, ['copy_data']);
      const copiesData = options.flag('copy_data') ?? true;
      ports.requireTopLevel('ALTER SUBSCRIPTION ... REFRESH');
      return { kind: 'refresh', subscription: before, copiesData, createsSlot: false };
    }
    case 'refresh sequences':
      ports.requireTopLevel('ALTER SUBSCRIPTION ... REFRESH SEQUENCES');
      return { kind: 'refresh sequences', subscription: before };
  }
}

function planPublications(
  editor: SchemaEditor,
  ports: PlanPorts,
  before: Subscription,
  change: PublicationListChange,
): SubscriptionPlan {
  const options = new SubscriptionOptions(editor, change.options, ['refresh', 'copy_data']);
  const copiesData = options.flag('copy_data') ?? true;
  const subscription = { ...before, publications: changedPublications(before, change) };
  checkPublicationList(subscription.publications);
  if (options.flag('refresh') === false) return { kind: 'write', subscription };
  if (!before.isEnabled) {
    throw wrongState(
      'ALTER SUBSCRIPTION with refresh is not allowed for disabled subscriptions',
    ).with({
      hint: `Use ALTER SUBSCRIPTION ... ${change.verb} PUBLICATION ... WITH (refresh = false)${change.verb === 'SET' ? '' : ' instead'}.`,
    });
  }
  ports.requireTopLevel('ALTER SUBSCRIPTION with refresh');
  return { kind: 'refresh', subscription, copiesData, createsSlot: false };
}

function changedPublications(
  { name, publications: had }: Subscription,
  { verb, publications }: PublicationListChange,
): readonly string[] {
  checkPublicationList(publications);
  if (verb === 'SET') return publications;
  const wrong = publications.find((each) => had.includes(each) === (verb === 'ADD'));
  if (wrong !== undefined) {
    const [sqlState, problem] =
      verb === 'ADD'
        ? [SQLSTATE.DUPLICATE_OBJECT, 'is already']
        : [SQLSTATE.INVALID_OBJECT_DEFINITION, 'is not'];
    throw new SqlError(sqlState, `publication "${wrong}" ${problem} in subscription "${name}"`);
  }
  if (verb === 'ADD') return [...had, ...publications];
  if (publications.length < had.length) return had.filter((each) => !publications.includes(each));
  const message = 'cannot drop all the publications from a subscription';
  throw new SqlError(SQLSTATE.INVALID_OBJECT_DEFINITION, message);
}

function checkPublicationList(names: readonly string[]): void {
  if (names.length > PUBLICATIONS_MAX) {
    const message = `a subscription can have at most ${PUBLICATIONS_MAX} publications`;
    throw new SqlError(SQLSTATE.PROGRAM_LIMIT_EXCEEDED, message);
  }
  const repeated = names.find((name, i) => names.indexOf(name) < i);
  if (repeated === undefined) return;
  const message = `publication name "${repeated}" used more than once`;
  throw new SqlError(SQLSTATE.DUPLICATE_OBJECT, message);
}

function checkConnection(ports: PlanPorts, text: string): void {
  if (text.length > CONNECTION_LENGTH_MAX) {
    const message = `a connection string can have at most ${CONNECTION_LENGTH_MAX} characters`;
    throw new SqlError(SQLSTATE.PROGRAM_LIMIT_EXCEEDED, message);
  }
  ports.checkConnection(text);
}

function findSubscription(
  { catalog }: SchemaEditor,
  roles: RolesDescriptor,
  name: string,
): Subscription | undefined {
  return subscriptionsIn(roles, catalog.database).find((each) => each.name === name);
}

function requireFreeName(editor: SchemaEditor, roles: RolesDescriptor, name: string): void {
  if (findSubscription(editor, roles, name) === undefined) return;
  throw new SqlError(SQLSTATE.DUPLICATE_OBJECT, `subscription "${name}" already exists`);
}

function* requireSuperuser(editor: SchemaEditor, verb: string): Steps<void> {
  if (!(yield* editor.userPrivileges()).isSuperuser)
    throw denied(`must be superuser to ${verb} subscriptions`);
}

function exclusive(setting: string, option: string): SqlError {
  return syntaxError(`${setting} and ${option} = true are mutually exclusive options`);
}

function wrongState(message: string): SqlError {
  return new SqlError(SQLSTATE.OBJECT_NOT_IN_PREREQUISITE_STATE, message);
}
