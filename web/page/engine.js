'use strict';
/* exported Engine */

/**
 * The types of `src/setup.rs`, `src/menu.rs` and `src/play.rs`. Times are in milliseconds.
 * @typedef {'at' | 'write' | 'duration' | 'by'} FaultKey
 * @typedef {{kind: string, node: string, to?: string} & Partial<Record<FaultKey, number>>} Fault
 * @typedef {{lock: string, fence: string, lease?: number, seed: number, faults: Fault[], challenge?: string}} Setup
 * @typedef {{title: string, paragraphs: string[]}} StorySection
 *
 * @typedef {object} Catalogue
 * @property {Setup} setup
 * @property {{name: string, group: string, family: string, summary: string, fences: string[], keeps_ledger: boolean}[]} locks
 * @property {Record<string, string>} fences
 * @property {{title: string, setup: Setup}[]} challenges
 * @property {Record<FaultKey | 'lease', [number, number]>} ranges
 *
 * @typedef {object} PlayedRun
 * @property {Setup} setup
 * @property {number} lease
 * @property {number} end
 * @property {string} stage HTML in which the engine has escaped all text.
 * @property {boolean[]} fired
 * @property {Fault[]} offers
 * @property {Record<string, [number, number][]>} writes
 * @property {{signal: string, headline: string, is_tested: boolean, blame: string, caveats: string[], notes: string[]}} verdict
 * @property {StorySection} setting
 * @property {StorySection[]} ending
 * @property {{micros: number, actor: string, text: string, note: ?string, emphasis: string}[]} steps
 * @property {{label: string, setup: Setup}[]} fixes
 * @property {?{hint: string, conditions: [string, boolean][], solved: ?string}} challenge
 * @property {string} digest
 * @property {string} toml
 * @property {string} saved
 */

/** Runs the simulator in a worker, which is replaced after a crash or a cancellation. */
class Engine {
  #source;
  #code;
  /** @type {Worker | undefined} */
  #worker;
  /** @type {Promise<Catalogue> | undefined} */
  #started;
  /** @type {((response: object) => void) | undefined} */
  #settle;

  /**
   * @param {string} script The worker's script.
   * @param {string} code The packed WebAssembly module.
   */
  constructor(script, code) {
    this.#source = URL.createObjectURL(new Blob([script], { type: 'text/javascript' }));
    this.#code = code;
  }

  /** Starts the worker unless it is running, and returns what the engine offers. */
  start() {
    if (this.#started) return this.#started;
    this.#worker = new Worker(this.#source);
    this.#worker.onmessage = ({ data }) =>
      data.crash ? this.stop(`Internal error, please report it: ${data.crash}`) : this.#settle?.(data);
    this.#worker.onerror = () => this.stop('The simulator did not start. It needs WebAssembly and workers.');
    this.#started = this.#send(this.#code);
    return this.#started;
  }

  /**
   * Runs one setup at a time. Rejects with the reason for a refusal.
   * @param {string} request
   * @returns {Promise<PlayedRun>}
   */
  async run(request) {
    await this.start();
    return this.#send(request);
  }

  /** @param {string} reason The error of the run in progress. */
  stop(reason) {
    this.#worker?.terminate();
    this.#started = undefined;
    this.#settle?.({ error: reason });
  }

  /** @param {string} message */
  async #send(message) {
    this.#worker?.postMessage(message);
    const response = await new Promise((resolve) => (this.#settle = resolve));
    if (response.error) throw new Error(response.error);
    return response;
  }
}
