/**
 * The grammar modules that define statements. Their order does not matter. A module that only provides rules for other
 * modules is not listed, because it is added when it is first used.
 */
import { backupGrammar } from './commands/backup.ts';
import { copyGrammar } from './commands/copy.ts';
import { maintenanceGrammar } from './commands/maintenance.ts';
import { restoreGrammar } from './commands/restore.ts';
import { sessionGrammar } from './commands/session.ts';
import { utilityGrammar } from './commands/utility.ts';
import { changeGrammar } from './queries/change.ts';
import { queryGrammar } from './queries/query.ts';
import { alterTableGrammar } from './schema/alter-table.ts';
import { clusterGrammar } from './schema/cluster.ts';
import { collationGrammar } from './schema/collation.ts';
import { commentGrammar } from './schema/comment.ts';
import { createTableGrammar } from './schema/create-table.ts';
import { databaseGrammar } from './schema/databases.ts';
import { derivedGrammar } from './schema/derived.ts';
import { eventTriggerGrammar } from './schema/event-trigger.ts';
import { extensionGrammar } from './schema/extensions.ts';
import { indexGrammar } from './schema/indexes.ts';
import { policyGrammar } from './schema/policy.ts';
import { publicationGrammar } from './schema/publication.ts';
import { roleGrammar } from './schema/roles.ts';
import { routineGrammar } from './schema/routine.ts';
import { schemaGrammar } from './schema/schemas.ts';
import { sequenceGrammar } from './schema/sequences.ts';
import { statisticsGrammar } from './schema/statistics.ts';
import { subscriptionGrammar } from './schema/subscriptions.ts';
import { textSearchGrammar } from './schema/text-search.ts';
import { triggerGrammar } from './schema/trigger.ts';
import { typeGrammar } from './schema/types.ts';
import { viewGrammar } from './schema/views.ts';
import type { GrammarModule } from './parser.ts';

export const STATEMENT_MODULES: readonly GrammarModule[] = [
  alterTableGrammar,
  backupGrammar,
  changeGrammar,
  clusterGrammar,
  collationGrammar,
  commentGrammar,
  copyGrammar,
  createTableGrammar,
  databaseGrammar,
  derivedGrammar,
  eventTriggerGrammar,
  extensionGrammar,
  indexGrammar,
  maintenanceGrammar,
  policyGrammar,
  publicationGrammar,
  queryGrammar,
  roleGrammar,
  routineGrammar,
  schemaGrammar,
  sequenceGrammar,
  restoreGrammar,
  sessionGrammar,
  statisticsGrammar,
  subscriptionGrammar,
  textSearchGrammar,
  triggerGrammar,
  typeGrammar,
  utilityGrammar,
  viewGrammar,
];
