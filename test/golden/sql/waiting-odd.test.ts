/**
 * Runs the odd half of the golden SQL scripts on a key-value store that responds asynchronously and in tiny batches.
 * Row programs are off, so the operators run every statement.
 */
import { localHost } from '../../support/script-host.ts';
import { describeSqlScripts, scriptsOfShard } from '../../support/script-shards.ts';
import { scaledSample } from '../../support/property-runs.ts';

describeSqlScripts('sql scripts that wait', scaledSample(scriptsOfShard('odd')), () =>
  localHost({ isAsync: true, batchRows: 2 }, 'off'),
);
