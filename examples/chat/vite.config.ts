import { defineConfig } from 'vite';

// dunlin-client is a link into this repository, and must use the React of this folder.
export default defineConfig({ resolve: { preserveSymlinks: true } });
