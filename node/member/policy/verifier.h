// Verifier: decides whether a Policy allows a command, and rejects replays.
//
// It performs no I/O. Times are microseconds since 1970. Control thread only.
#pragma once

#include <functional>
#include <map>
#include <memory_resource>
#include <set>

#include "node/member/policy/policy.h"

namespace starling::member {

enum class Denial : std::uint8_t {
  signature_required,
  unknown_key,
  invalid_signature,
  not_allowed,
  invalid_lifetime,
  issued_in_future,
  issued_before_start,
  expired,
  replayed,
  too_many_ids,
  older_than_journal,
  unsupported_delivery,
};

struct VerifiedCommand {
  const Policy::Signer* signer = nullptr;  // null if unsigned; valid until set_policy()
  std::string_view payload = {};           // the input without its header
  CommandValidity validity = {};
};

// What a member's earlier runs have admitted, and how this run tells the next.
struct CommandHistory {
  // The issue times and ids of the last commands. They stay valid when the clock is set back.
  std::set<std::pair<std::uint64_t, std::uint64_t>> recent = {};
  std::uint64_t forgotten_us = 0;  // the highest issue time of the others
  // Its value when that was in the future. The clock may have been slow then, so it applies once
  // its time has come.
  std::uint64_t ahead_us = 0;
  // After a graceful exit: Verifier::unused_from_us(). Events, but no other commands, are accepted
  // from that time on, although it precedes the start.
  std::optional<std::uint64_t> events_from_us = {};
  // If set, receives each admitted command.
  std::function<void(const CommandValidity&)> save = {};
};

class Verifier {
 public:
  using Result = std::expected<VerifiedCommand, Denial>;
  static constexpr std::uint64_t lifetime_us_max = 3'600'000'000;
  static constexpr std::uint64_t skew_us_max = 30'000'000;
  struct Options {
    // Not all ids are saved, so check() denies the commands that were issued before this time.
    std::uint64_t started_us = 0;
    // Unexpired ids per signer, so that one signer cannot block another. Further commands are
    // denied, because evicting an id would allow its replay.
    std::size_t ids_max = 65'536;
  };

  Verifier(Policy policy, Options options) : policy_(std::move(policy)), options_(options) {}
  // Keeps the ids, also those of removed keys, which a later policy may restore.
  void set_policy(Policy policy) { policy_ = std::move(policy); }
  const Policy& policy() const { return policy_; }
  // Raises Options::started_us to `uptime_us` ago, for a clock that was behind at the start. Lowers
  // it only if it is in the future, which would deny all commands.
  void correct_start(std::uint64_t now_us, std::uint64_t uptime_us) {
    if (options_.started_us > now_us) options_.started_us = 0;
    options_.started_us = std::max(options_.started_us, now_us - std::min(now_us, uptime_us));
  }
  // Call before the first command.
  void resume(CommandHistory earlier) { earlier_ = std::move(earlier); }
  // Returns an issue time from which this run has admitted no event.
  std::uint64_t unused_from_us() const {
    return std::max(start_of(CommandKind::event), admitted_us_ + 1);
  }

  // Returns CommandHistory::ahead_us after a further time from the future. Commands are admitted in
  // any order within their lifetime, but a much higher time stems from another wrong clock.
  static std::uint64_t next_ahead_us(std::uint64_t ahead_us, std::uint64_t future_us) {
    return ahead_us > future_us + lifetime_us_max + skew_us_max ? future_us
                                                                : std::max(ahead_us, future_us);
  }
  // Checks the lifetime, the expiry, and that the issue time is at most `skew_us` ahead.
  static std::optional<Denial> check_times(std::uint64_t now_us, const CommandValidity& validity,
                                           std::uint64_t skew_us);
  // Checks only the signature and the rights, so the result depends only on the policy.
  Result authorize(const CommandParts& command) const;
  // Checks only the rights, for a command whose signature has been verified before.
  bool still_allows(const CommandParts& command) const;
  // Like authorize(), and checks the times and the id, but does not record the id.
  Result check(std::uint64_t now_us, const CommandParts& command);
  // Also records the id, so that the command is admitted at most once.
  Result admit(std::uint64_t now_us, const CommandParts& command);

 private:
  struct SeenIds {
    std::pmr::unsynchronized_pool_resource nodes;
    std::pmr::set<std::pair<std::uint64_t, std::uint64_t>> ids{&nodes};  // expiry and id
    // The latest expiry of an erased id. It prevents replays after the clock is set back.
    std::uint64_t erased_us = 0;
  };
  std::uint64_t start_of(CommandKind kind) const {
    const bool is_event = kind == CommandKind::event || kind == CommandKind::topic;
    if (!is_event || !earlier_.events_from_us) return options_.started_us;
    // A later time stems from a fast clock. As after a crash, the saved ids then prevent replays.
    return std::min(*earlier_.events_from_us, options_.started_us);
  }

  Policy policy_;
  Options options_;
  CommandHistory earlier_;
  std::uint64_t admitted_us_ = 0;  // the latest issue time
  std::map<Ed25519Key::Raw, SeenIds> seen_;
};

}  // namespace starling::member
