/** A Vitest reporter that ends a run with the command that repeats each failed file, with its seed and size. */
import path from 'node:path';
import process from 'node:process';
import type { Reporter, TestModule } from 'vitest/node';

/** Without `CI`, a test whose program is missing would be skipped, and so seem to pass. */
const VARIABLES = ['CI', 'PROPERTY_SEED', 'PROPERTY_SCALE'];

export default class RepeatCommands implements Reporter {
  onTestRunEnd(modules: readonly TestModule[]): void {
    const settings = VARIABLES.flatMap((name) =>
      process.env[name] === undefined ? [] : `${name}=${process.env[name]} `,
    );
    // The whole file runs again, because its tests can share a cluster.
    for (const { moduleId } of modules.filter((module) => !module.ok())) {
      const file = path.relative('.', moduleId).replaceAll(path.sep, '/');
      console.log(`To repeat: ${settings.join('')}npx vitest run ${file}`);
    }
  }
}
