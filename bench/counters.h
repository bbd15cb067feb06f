// Counters that every benchmark reports: items processed and heap allocations per item.
//
// Linking counters.cc interposes malloc and related functions, so allocations by operator new and
// by libraries are counted too. The count is per thread.
#pragma once

#include <benchmark/benchmark.h>

#include <cstdint>

namespace starling::bench {

// Returns the number of allocations that the calling thread has made.
std::uint64_t allocations();
// Returns the CPU time of the calling thread.
std::int64_t cpu_nanoseconds();

// Measures a benchmark loop whose iterations need no setup. Counts from construction to
// destruction.
//   Meter meter(state, 20); for (auto _ : state) work();
class Meter {
 public:
  // `items` is the number of items per iteration.
  Meter(benchmark::State& state, std::size_t items)
      : state_(state), items_(items), before_(allocations()) {}
  ~Meter();
  Meter(const Meter&) = delete;
  Meter& operator=(const Meter&) = delete;

 private:
  benchmark::State& state_;
  std::size_t items_;
  std::uint64_t before_;
};

// Times only the part of each iteration between begin() and end(). Requires UseManualTime().
class PartMeter {
 public:
  PartMeter(benchmark::State& state, std::size_t items) : state_(state), items_(items) {}
  ~PartMeter();
  PartMeter(const PartMeter&) = delete;
  PartMeter& operator=(const PartMeter&) = delete;

  void begin() {
    allocations_before_ = allocations();
    began_ = cpu_nanoseconds();
  }
  void end() {
    const std::int64_t took = cpu_nanoseconds() - began_;
    allocations_ += allocations() - allocations_before_;
    state_.SetIterationTime(static_cast<double>(took) * 1e-9);
  }

 private:
  benchmark::State& state_;
  std::size_t items_;
  std::uint64_t allocations_ = 0;
  std::uint64_t allocations_before_ = 0;
  std::int64_t began_ = 0;
};

}  // namespace starling::bench
