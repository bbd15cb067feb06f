// A client's event subscriptions (streams), and the encoding of their records.
//
// See protocol/serf section 17. A client may respond to a streamed query until its deadline, using
// an id local to this connection. A stream of ordered events reads from its own order::Consumer,
// and only while the output has room, so it never drops one. Owned by an RpcSession; control thread
// only. Bounds: streams_max streams with stream_filters_max filters each, and
// ShownQueries::answerable_max open queries.
#pragma once

#include <cstdint>
#include <functional>
#include <optional>
#include <string>
#include <string_view>
#include <vector>

#include "agent/api/rpc/messages.h"
#include "agent/api/rpc/shown_queries.h"
#include "agent/handlers/backlog.h"
#include "agent/handlers/filter.h"
#include "agent/host/requests.h"
#include "node/order/ordering.h"

namespace starling::agent {

class RpcStreams {
 public:
  static constexpr std::size_t streams_max = 128;
  static constexpr std::size_t stream_filters_max = 256;  // per stream

  // The connection's output.
  class Output {
   public:
    virtual ~Output() = default;
    // Returns true if an event of about `bytes` may be added. Otherwise the owner calls
    // report_missed() before it admits the next.
    virtual bool admits(std::size_t bytes) = 0;
    // The same for a record that must not be lost. Otherwise the connection ends.
    virtual bool admits_essential(std::size_t bytes) = 0;
    // Sends a record on `stream`, with the body that `append_body` appends.
    virtual void add_record(std::uint64_t stream,
                            const std::function<void(std::string&)>& append_body) = 0;
    virtual void add_user_event(std::uint64_t stream, const UserEventView& event) = 0;
    // Returns true if add_ordered() may be called. Once it is true again, the owner calls pull().
    virtual bool has_room() const = 0;
    // `live` is false while the stream replays earlier events.
    virtual void add_ordered(std::uint64_t stream, const HandlerEvent& event, bool live) = 0;
    // The streams' consumers now hold `bytes` of fetched events. Too many end the connection.
    virtual void hold_fetched(std::size_t bytes) = 0;
  };
  // `output` and `ordering` must outlive the streams.
  RpcStreams(Output& output, order::Ordering& ordering) : output_(output), ordering_(ordering) {}

  // Both open a stream, and return the error text, or an empty string on success. Call pull() after
  // the response has been added to the output.
  std::string open(std::uint64_t stream, std::vector<EventFilter> filters);
  std::string follow(std::uint64_t stream, order::Subscription subscription);
  // Sends the available ordered events, one per stream in turn, while the output has room.
  void pull();
  void close(std::uint64_t stream);
  void close_all();
  // For `coalesce`, see EventPipeline::Sink.
  void publish(const HandlerEvent& event, bool coalesce);
  // The same for an unordered user event, which is read in place.
  void publish(const UserEventView& event);
  // Sends a change to all matching streams, or only to the stream `only`.
  void publish(const KvChange& change, std::optional<std::uint64_t> only = {});
  // Sends gap records for the events that the output has refused.
  void report_missed();
  // Maps a query id sent on a stream to the agent's query id.
  std::optional<std::uint64_t> query(std::uint64_t shown) const;

 private:
  struct Stream {
    std::uint64_t number;
    std::vector<EventFilter> filters;
    bool all_user_events = false;  // a shortcut for `filters`
    MissedCounts missed = {};
    // Null without ordered events. A stream of `follow` has no filters and gets every delivery.
    std::unique_ptr<order::Consumer> consumer = nullptr;
    bool ready = false;             // the consumer may have a delivery
    bool live = false;              // the consumer has reached the newest event at least once
    std::size_t fetched_bytes = 0;  // its part of fetched_bytes_
  };
  std::string add(Stream stream, std::optional<order::Subscription> subscription);
  void pull_one(Stream& stream);
  void account(Stream& stream, std::size_t fetched_bytes);
  void show(Stream& stream, const HandlerEvent& event, bool coalesce);

  Output& output_;
  order::Ordering& ordering_;
  std::vector<Stream> streams_;
  std::size_t fetched_bytes_ = 0;
  std::size_t turn_ = 0;  // the stream that pull() tried last
  HandlerEvent pulled_;   // reused, so that an event needs no allocation
  ShownQueries shown_;
};

}  // namespace starling::agent
