/** Runs the long golden SQL scripts on a key-value store that responds synchronously. */
import { localHost } from '../../support/script-host.ts';
import { LONG_SCRIPTS, describeSqlScripts } from '../../support/script-shards.ts';

describeSqlScripts('sql scripts', LONG_SCRIPTS, () => localHost({ isAsync: false }, 'always'), ['routeRowInOwnTxn']);
