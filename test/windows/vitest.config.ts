/** The configuration of `npm run test:windows`, which runs on Linux and starts Windows programs under Wine. */
import { defineConfig } from 'vitest/config';

const STEP_MAX_MS = 3_600_000;

export default defineConfig({
  test: {
    include: ['test/windows/*.test.ts'],
    reporters: ['verbose'],
    testTimeout: STEP_MAX_MS,
    hookTimeout: STEP_MAX_MS,
  },
});
