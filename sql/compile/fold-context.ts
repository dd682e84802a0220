/**
 * The evaluation context for code that runs without a session, such as constant folding. Only immutable functions and
 * casts run in it, and they do not use the session.
 */
import { notSupported, internalError } from '../errors/sql-error.ts';
import type { EvalContext } from '../functions/eval-context.ts';
import { DEFAULT_FORMAT } from '../types/format-context.ts';

export function noSession(): never {
  throw internalError('an expression that needs a session was evaluated without one');
}

export const FOLD_CONTEXT: EvalContext = {
  ...DEFAULT_FORMAT,
  databaseFormat: DEFAULT_FORMAT,
  // Expressions that read the clock are never folded. These fields are read only to validate literals like 'now', and
  // that result is discarded.
  transactionMicros: 0n,
  statementMicros: 0n,
  serverStartMicros: 0n,
  objectNames: {
    nameOf: noSession,
    // Called only to validate a literal. The real OID is looked up when the expression runs.
    oidOf: () => 0,
    find: noSession,
    withoutSearchPath: noSession,
    isVisible: noSession,
    partitions: { key: noSession, bound: noSession, constraint: noSession, node: noSession },
    typeOfText: noSession,
    typeWithOid: noSession,
    isTypeVisible: noSession,
    isCollationVisible: noSession,
    isOperatorClassVisible: noSession,
    isOperatorVisible: noSession,
    updatableEvents: noSession,
    isUpdatableColumn: noSession,
    unqualifiedSql: noSession,
    expressionText: noSession,
    indexDefinition: noSession,
    indexColumnHas: noSession,
    fileNodeOf: noSession,
    spansOf: noSession,
    constraintDefinition: noSession,
    viewDefinition: noSession,
    ruleDefinition: noSession,
    schemaVersion: noSession,
    statisticsDefinition: noSession,
    isStatisticsVisible: noSession,
    identify: noSession,
    addressOf: noSession,
    comment: noSession,
    get publications(): never {
      return noSession();
    },
    get routines(): never {
      return noSession();
    },
    get search(): never {
      const hint = 'Pass the configuration as an argument of the function.';
      throw notSupported(
        'a user-defined text search configuration cannot be looked up at run time in this context',
        hint,
      );
    },
    get privileges(): never {
      return noSession();
    },
  },
  clockMicros: noSession,
  followerReadMicros: noSession,
  clusterMicros: noSession,
  domainViolation: noSession,
  ascendingNanos: noSession,
  random: noSession,
  randomBits: noSession,
  seedRandom: noSession,
  randomBytes: noSession,
  sameRandomBytes: noSession,
  currentUser: '',
  sessionUser: '',
  systemUser: null,
  database: '',
  listedDatabase: '',
  currentSchemas: [],
  backendPid: 0,
  queryText: '',
  addresses: { client: undefined, server: undefined },
  versionText: '',
  setting: noSession,
  settingFlags: noSession,
  versions: {
    transactionId: noSession,
    isIdAssigned: noSession,
    statusOf: noSession,
    snapshot: noSession,
    ownXmin: noSession,
  },
  exportSnapshot: noSession,
  ctids: { ctidOf: noSession, keyOf: noSession, requireOrdered: noSession },
  changeSetting: noSession,
  signalBackend: noSession,
  reloadRules: noSession,
  bytesIn: noSession,
  serverRows: noSession,
  blockingPids: noSession,
  currentRow: noSession,
  inSteps: noSession,
  sleep: noSession,
  callRoutine: noSession,
  triggerDepth: noSession,
  ddlEvent: noSession,
  userPrivileges: undefined,
  withQueries: noSession,
  notifications: { notify: noSession, channels: [], usage: noSession },
  advisory: { lock: noSession, unlock: noSession, unlockAll: noSession },
  get largeObjects(): never {
    return noSession();
  },
  get slots(): never {
    return noSession();
  },
  sequences: {
    nextval: noSession,
    currval: noSession,
    lastval: noSession,
    setval: noSession,
    row: noSession,
    requireSchemaUsage: noSession,
    serialSequence: noSession,
  },
};
