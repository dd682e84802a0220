/** Runs the golden SQL scripts on a cluster that stores every text and other value of variable size outside its row. */
import { afterAll, beforeAll } from 'vitest';
import { bulkSizes } from '../../base/bulk-sizes.ts';
import { clusterHost } from '../support/cluster-host.ts';
import { scaledSample } from '../support/property-runs.ts';
import { ALL_SCRIPTS, describeSqlScripts } from '../support/script-shards.ts';

const { rowBytesMax, patchedBytesMin } = bulkSizes;
beforeAll(() => void Object.assign(bulkSizes, { rowBytesMax: 4, patchedBytesMin: 1 }));
afterAll(() => void Object.assign(bulkSizes, { rowBytesMax, patchedBytesMin }));

// Other files already run these scripts on clusters, so a reduced run takes an even smaller sample.
describeSqlScripts('sql scripts with large values', scaledSample(scaledSample(ALL_SCRIPTS)), () =>
  clusterHost({ at: 'leader' }),
);
