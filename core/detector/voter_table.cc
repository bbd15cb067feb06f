#include "core/detector/voter_table.h"

#include <algorithm>

#include "core/base/endpoint.h"
#include "core/base/hash.h"

namespace starling {

std::uint64_t rank_of(const Endpoint& at, std::uint64_t key) {
  const Bytes address = at.address.bytes();
  return hash_bytes(is_mapped_ipv4(at.address) ? address.last(4) : address,
                    key ^ std::uint64_t{at.port} << 32);
}

void VoterSample::add(const RankedAddress& address) {
  const bool full = size_ == voters_max;
  if (full && address.rank > addresses_.back().rank) return set_sampled();
  const auto end = addresses_.begin() + size_;
  const auto place =
      std::ranges::lower_bound(addresses_.begin(), end, address.rank, {}, &RankedAddress::rank);
  if (place != end && place->rank == address.rank) return;
  sampled_ |= full;
  size_ += !full;
  std::copy_backward(place, addresses_.begin() + size_ - 1, addresses_.begin() + size_);
  *place = address;
}

VoterSet VoterTable::load(const VoterSample& sample) {
  const std::span<const RankedAddress> addresses = sample.addresses();
  VoterSet removed, present;  // `present` is indexed like `addresses`
  for (std::uint32_t index = 0; index < end_; ++index) {
    Voter& voter = voters_[index];
    if (!voter.used) continue;
    const std::uint64_t rank = voter.address.rank;
    const auto found = std::ranges::lower_bound(addresses, rank, {}, &RankedAddress::rank);
    voter.used = found != addresses.end() && found->rank == rank;
    voter.used ? present.insert(static_cast<std::uint32_t>(found - addresses.begin()))
               : removed.insert(index);
  }
  std::uint32_t free = 0;
  for (std::uint32_t index = 0; index < addresses.size(); ++index) {
    if (present.contains(index)) continue;
    while (voters_[free].used) ++free;
    voters_[free] = {.address = addresses[index], .used = true};
    end_ = std::max(end_, free + 1);
  }
  while (end_ > 0 && !voters_[end_ - 1].used) --end_;
  sampled_ = sample.sampled();
  return removed;
}

void VoterTable::record_request(std::uint32_t index, Instant now) {
  Voter& voter = voters_[index];
  if (voter.attempts > 0 && now - voter.asked < attempt_interval) return;
  if (voter.attempts < attempts_max) ++voter.attempts;
  voter.asked = now;
}

bool VoterTable::is_silent(std::uint32_t index, Instant now) const {
  const Voter& voter = voters_[index];
  return voter.attempts == attempts_max && now - voter.asked < silence_lifetime;
}

bool VoterTable::is_being_retried(std::uint32_t index, Instant now, Duration step) const {
  const Voter& voter = voters_[index];
  return voter.attempts > 1 && now - voter.asked < step * 3 / 4;
}

QuorumTally VoterTable::tally(Instant now, std::uint64_t target, const VoterSet& replied) const {
  QuorumTally tally{.sampled = sampled_};
  for (std::uint32_t voter = 0; voter < end_; ++voter) {
    if (!may_vote(voter, target)) continue;
    ++tally.voters;
    replied.contains(voter) ? ++tally.replied : tally.silent += is_silent(voter, now);
  }
  return tally;
}

}  // namespace starling
