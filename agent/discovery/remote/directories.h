// Directories: sends an agent's lookups to the directories of the fleet, and streams long
// responses.
//
// Control thread only.
#pragma once

#include "agent/base/chunk_source.h"
#include "agent/base/member_names.h"
#include "node/fleet/node.h"

namespace starling::agent {

class Directories {
 public:
  // Covers several attempts, and is shorter than the timeout of a DNS client.
  static constexpr Duration accept_timeout = std::chrono::seconds(2);

  // `node` must outlive this object and its calls.
  explicit Directories(fleet::Node& node) : node_(node) {}

  fleet::View& view() const { return node_.view; }
  fleet::Channels& channels() { return node_.channels; }
  // Returns a random number for this run's order of rows, from 1 to 2^20.
  std::uint64_t table_id() const {
    return 1 +
           (hash_bytes(as_bytes(std::string_view("table")), node_.topology.options().seed) >> 44);
  }
  // Returns whether the agent itself stores all members that match this subscription.
  bool stores(std::string_view subscription) const;
  bool stores_all() const { return node_.topology.options().directory && node_.view.complete(); }
  bool stores_service(std::string_view name) const;
  bool lists(const Endpoint& directory) const {
    return std::ranges::count(node_.roster.directories(), directory) > 0;
  }
  // Calls the nearest directory that is ready. Sets `accept_timeout`, and `servers` unless given.
  std::unique_ptr<fleet::Call> call(fleet::Call::Options options);
  // Returns the operator's remedy for the error of such a call.
  static std::string_view remedy(std::string_view error);

 private:
  fleet::Node& node_;
};

// The response of a directory that uses yield_if_cut_off() and send_body(). It buffers about one
// window of the call.
class RemoteBody final : public ChunkSource {
 public:
  enum class Length : bool { finite, endless };
  // The lookup is hedged until its head has arrived, and of a finite body also the first window.
  RemoteBody(Directories& directories, fleet::ChannelKind kind, std::string request,
             std::vector<Endpoint> servers = {}, Length length = Length::finite);

  // The first response, which is not part of the body. `wake` reports its arrival.
  const std::optional<std::string>& head() const { return head_; }
  const std::optional<Endpoint>& server() const { return call_->server(); }
  // Fails only if no directory has served the lookup.
  Then read(std::string& out) override;
  void on_wake(std::function<void()> wake) override { wake_ = std::move(wake); }

 private:
  // With `insists`, a directory responds even if it may be cut off.
  void call(std::vector<Endpoint> servers, bool insists);

  Directories& directories_;
  const fleet::ChannelKind kind_;
  const std::string request_;
  const Length length_;
  std::optional<std::string> head_;
  std::string received_;
  std::optional<std::string> outcome_;  // the error at the end of the call
  std::function<void()> wake_ = [] {};
  member::Timer notify_;  // so that the reader may destroy this object
  std::unique_ptr<fleet::Call> call_;
};

// Wraps a server of RemoteBody, so that it is the last choice while `view` may be cut off. Just
// after a partition, such a directory lists live members as failed. `view` must outlive the server.
fleet::CallServer::Options yield_if_cut_off(const fleet::View& view,
                                            fleet::CallServer::Options server);

struct BodyParts {
  std::string head = {}, first_chunk = {};
  std::unique_ptr<ChunkSource> rest;  // may be null
};
// Sends a body as fast as the RemoteBody is read, and finishes the call.
void send_body(Context& context, fleet::Reply& reply, BodyParts parts);

}  // namespace starling::agent
