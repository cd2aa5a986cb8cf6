// Package variants lets a fuzz target check several inputs per call. Go's fuzzer spends more time
// on a call than most parsers do, so this makes long campaigns cheaper.
//
// CHRONIK_FUZZ_BATCH is the number of inputs per call, by default 1. Variants depend only on the
// fuzzer's input, so a saved failure is reproduced with the same setting. The fuzzer sees only the
// combined coverage of a batch, so build the corpus without batches first.
package variants
