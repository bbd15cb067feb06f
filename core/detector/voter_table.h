// The voters of a node's quorum probes: a uniform sample of the cluster's addresses.
//
// Members at one address fail together, so each address is one voter. VoterSample keeps the
// addresses with the lowest keyed hashes (a bottom-k sketch: Cohen, Kaplan 2007). It is complete in
// a small cluster, uniform in a large one, and the samples of several shards can be merged.
// VoterTable holds the merged sample, with the results of recent requests from all quorum probes.
// Both are plain values, used on one shard's thread.
#pragma once

#include <array>
#include <cstdint>
#include <span>

#include "core/base/time.h"
#include "core/detector/rules.h"
#include "wire/base/types.h"

namespace starling {

struct RankedAddress {
  std::uint64_t rank = 0;
  Endpoint at;
};
// Returns the keyed hash of an address. Both encodings of an IPv4 address have the same rank.
std::uint64_t rank_of(const Endpoint& at, std::uint64_t key);

class VoterSample {
 public:
  void clear() { size_ = 0, sampled_ = false; }
  // Adds an address unless it is present. If the sample is full, drops the highest rank.
  void add(const RankedAddress& address);
  // Records that an address was dropped from a sample that is merged into this one.
  void set_sampled() { sampled_ = true; }

  // Sorted by rank.
  std::span<const RankedAddress> addresses() const { return std::span(addresses_).first(size_); }
  // Whether an address was dropped.
  bool sampled() const { return sampled_; }

 private:
  std::array<RankedAddress, voters_max> addresses_;
  std::uint32_t size_ = 0;
  bool sampled_ = false;
};

// A set of indexes into a VoterTable. Unlike std::bitset, it is valid in zeroed memory.
class VoterSet {
 public:
  bool contains(std::uint32_t voter) const { return (words_[voter / 64] >> voter % 64 & 1) != 0; }
  void insert(std::uint32_t voter) { words_[voter / 64] |= std::uint64_t{1} << voter % 64; }
  void erase(const VoterSet& other) {
    for (std::size_t i = 0; i < words_.size(); ++i) words_[i] &= ~other.words_[i];
  }

 private:
  std::array<std::uint64_t, voters_max / 64> words_{};
};

class VoterTable {
 public:
  // A voter is silent after this many unanswered requests, until silence_lifetime has passed.
  static constexpr std::uint8_t attempts_max = 5;
  static constexpr Duration silence_lifetime = std::chrono::seconds(2);
  // Requests that follow each other more closely count as one attempt.
  static constexpr Duration attempt_interval = std::chrono::milliseconds(20);

  // Replaces the voters. A voter that remains keeps its index and history. Returns the indexes
  // whose voter was removed or replaced.
  VoterSet load(const VoterSample& sample);

  // One past the highest index in use.
  std::uint32_t end() const { return end_; }
  // Whether `voter` is in use and may vote on the address with rank `target`.
  bool may_vote(std::uint32_t voter, std::uint64_t target) const {
    return voters_[voter].used && voters_[voter].address.rank != target;
  }
  const RankedAddress& address(std::uint32_t voter) const { return voters_[voter].address; }

  void record_request(std::uint32_t voter, Instant now);
  void record_reply(std::uint32_t voter) { voters_[voter].attempts = 0; }
  // Returns the requests since the last reply, at most attempts_max.
  std::uint8_t attempts(std::uint32_t voter) const { return voters_[voter].attempts; }
  bool is_silent(std::uint32_t voter, Instant now) const;
  // Whether a retry to `voter` is already waiting for its reply, so that another probe with rounds
  // of length `step` need not send one.
  bool is_being_retried(std::uint32_t voter, Instant now, Duration step) const;

  // Counts the voters for a probe of the address with rank `target`.
  QuorumTally tally(Instant now, std::uint64_t target, const VoterSet& replied) const;

 private:
  struct Voter {
    RankedAddress address;
    bool used = false;
    std::uint8_t attempts = 0;  // requests since its last reply, at most attempts_max
    Instant asked{};            // time of the last attempt
  };

  std::array<Voter, voters_max> voters_;
  std::uint32_t end_ = 0;
  bool sampled_ = false;
};

}  // namespace starling
