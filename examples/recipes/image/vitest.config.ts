// Run this recipe with `vitest run --config image/vitest.config.ts`.
import { defineConfig } from 'vitest/config';

export default defineConfig({
  test: { globalSetup: 'image/global-setup.ts', include: ['image/*.test.ts'] },
});
