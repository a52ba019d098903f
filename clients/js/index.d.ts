// The declarations are in index.d.cts, because an ES module can import CommonJS, but not the reverse.
export * from './index.cjs';
