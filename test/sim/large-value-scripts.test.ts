/** Runs the golden SQL scripts on a cluster that stores every text and other value of variable size outside its row. */
import { beforeAll } from 'vitest';
import { overrideBulkSizes } from '../../src/app/sim/small-bulk.ts';
import { clusterHost } from '../support/cluster-host.ts';
import { scaledSample } from '../support/property-runs.ts';
import { ALL_SCRIPTS, describeSqlScripts } from '../support/script-shards.ts';

beforeAll(() => overrideBulkSizes({ rowBytesMax: 4, patchedBytesMin: 1 }));

// Other files already run these scripts on clusters, so a reduced run takes an even smaller sample.
describeSqlScripts('sql scripts with large values', scaledSample(scaledSample(ALL_SCRIPTS)), () =>
  clusterHost({ at: 'leader' }),
);
