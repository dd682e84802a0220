// Runs once before all test files. It migrates only if there is no usable image from an earlier run.
import { drizzle } from 'drizzle-orm/node-postgres';
import { migrate } from 'drizzle-orm/node-postgres/migrator';
import { ImageError, createCluster } from 'quorate/testing';
import { image, migrationsFolder } from './image.ts';

export default async function setup() {
  try {
    await (await createCluster({ image })).close();
  } catch (error) {
    if (!(error instanceof ImageError)) throw error;
    const cluster = await createCluster();
    await migrate(drizzle({ client: cluster }), { migrationsFolder });
    await cluster.saveImage(image);
    await cluster.close();
  }
}
