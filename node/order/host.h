// Host: the interface through which Ordering reaches the engine and the application. The agent, the
// simulator and the tests implement it. No function may call Ordering, unless stated otherwise.
#pragma once

#include "core/api/commands.h"
#include "core/api/direct_sender.h"
#include "node/channel/connection.h"
#include "node/error.h"
#include "node/order/api.h"
#include "node/payload_digest.h"

namespace starling::order {

// A sequencer advertises its topic list in the first tag. With a journal that is not shared, the
// second has the time of its claim, in microseconds since 1970.
inline constexpr const char* sequencer_tag = "sequencer";
inline constexpr const char* since_tag = "sequencer_since";

class Host : public DirectSender {
 public:
  // Copies the event and passes it to the engine, in order and without loss, however full the
  // engine's ring is. The host must pass each completion to Ordering::on_broadcast_done(), in
  // order. Ordering bounds the bytes that are outstanding. A borrowed payload is valid until then.
  virtual void broadcast(const commands::UserEvent& event) = 0;
  // Returns why the member accepts no publication or commit, or success.
  virtual Error admit() { return {}; }
  // Returns false if the broadcasts of `sender` reach fewer members than those of this member.
  virtual bool reaches_all_members(std::string_view /*sender*/) { return true; }
  // Returns true if the engine's log with this run has at least `events` events, and only this
  // Ordering has sent ordered ones.
  virtual bool is_own_log(std::uint32_t /*run*/, std::uint64_t /*events*/) { return false; }
  // Called at the first live peer. Returns the time from which the engine delivers events.
  virtual Instant joined_at(Instant now) const { return now; }
  // Returns true if broadcast() appends to the fleet log.
  virtual bool in_fleet() const { return false; }
  // Sets `sequencer_tag` to `topics`, and `since_tag` to `since` unless that is 0. Removes both
  // tags if `topics` is empty.
  virtual void advertise(std::string_view topics, std::uint64_t since) = 0;
  // Requests a call of Ordering::poll() once the application has handled its current input.
  virtual void request_poll() = 0;
  // Returns the cluster time at `now`, whose wall clock may be the host's own.
  virtual std::uint64_t cluster_us(Now now) const { return now.wall_us; }

  // Delivers an ordered event or a gap of any topic to the member itself, for clients that receive
  // ordered events as ordinary user events. Called from poll().
  virtual void deliver(const Delivery& delivery) = 0;
  // Reports that Ordering::has_space() is true again. Called from poll(); may publish.
  virtual void on_space() = 0;

  enum class Severity : std::uint8_t { info, warning, error };
  // `key` is a static string that identifies the kind of line, so that the host can limit its rate.
  virtual void log(Severity severity, const char* key, std::string_view text) = 0;
  // Reports a problem of a connection to the sequencer `leader`, or from a client if that is empty.
  virtual void warn(std::string_view /*leader*/, const channel::Connection::Warning&) {}

  // Returns the owner of the payload in Ordering::on_event(), or nullptr if it has to be copied. A
  // NUL follows an owned payload.
  virtual std::shared_ptr<const void> share_buffer(Bytes /*payload*/) { return {}; }
  // Returns the owner of a large response.
  virtual std::shared_ptr<const void> share(std::vector<std::byte> buffer) {
    return std::make_shared<std::vector<std::byte>>(std::move(buffer));
  }
  // These two let a host bound its calls. After false, a later poll asks again. `owner` holds the
  // bytes. With `live`, the host should pass no further events until then.
  virtual bool may_verify_response(const std::shared_ptr<const void>& /*owner*/,
                                   Bytes /*content*/) {
    return true;
  }
  virtual bool may_read_entry(const std::shared_ptr<const void>& /*owner*/, Bytes /*payload*/,
                              bool /*live*/) {
    return true;
  }
  // May return the digest of `content`, so that Ordering need not compute it.
  virtual std::optional<PayloadDigest> digest(Bytes /*content*/) { return {}; }
};

}  // namespace starling::order
