'use strict';
// Hosts the WebAssembly engine (`src/exports.rs`). The first message holds its code, and each later one a request.
{
  /** @param {string} packed The module, compressed with gzip and encoded as Base64. */
  const load = async (packed) => {
    const text = atob(packed);
    const bytes = new Uint8Array(text.length).map((_, index) => text.charCodeAt(index));
    const stream = new Blob([bytes]).stream().pipeThrough(new DecompressionStream('gzip'));
    const module = await WebAssembly.compile(await new Response(stream).arrayBuffer());
    // The chart library declares imports for a canvas, which the engine never calls. It gets no access to the browser.
    /** @type {Record<string, WebAssembly.ModuleImports>} */
    const imports = {};
    for (const { module: from, name } of WebAssembly.Module.imports(module)) {
      (imports[from] ??= {})[name] = () => {
        throw new Error(`the engine called ${name}`);
      };
    }
    const { exports } = await WebAssembly.instantiate(module, imports);
    /** @type {(name: string, ...numbers: number[]) => number} */
    const call = (name, ...numbers) => /** @type {Function} */ (exports[`fencepost_${name}`])(...numbers);
    // A call may grow the memory, which detaches every earlier view.
    const buffer = () => {
      const [address, length] = [call('address') >>> 0, call('length')];
      return new Uint8Array(/** @type {WebAssembly.Memory} */ (exports.memory).buffer, address, length);
    };
    const read = () => new TextDecoder().decode(buffer());
    call('start');
    call('catalogue');
    postMessage(JSON.parse(read()));

    self.onmessage = ({ data }) => {
      try {
        const request = new TextEncoder().encode(data);
        call('resize', request.length);
        buffer().set(request);
        call('respond');
        postMessage(JSON.parse(read()));
      } catch (error) {
        postMessage({ crash: read() || String(error) });
      }
    };
  };
  self.onmessage = ({ data }) => load(data).catch((error) => postMessage({ crash: String(error) }));
}
