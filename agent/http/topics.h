// The stream topics counts, members, events, queries, suspicions and stats.
//
// docs/reference/http-api.md describes the events of each topic. Control thread only.
#pragma once

#include "agent/events/event.h"
#include "agent/http/agent_pages.h"
#include "agent/http/event_stream.h"
#include "agent/members/accusations.h"
#include "agent/metrics/stats_history.h"
#include "member/base/callback_list.h"
#include "member/mirror/mirror.h"

namespace starling::agent {

struct TopicSources {
  MembersMirror& members;
  StatsHistory& readings;
  Accusations& accusations;
  CallbackList<const HandlerEvent&>& events;  // the events that are delivered to handlers
  const AgentPages& pages;
};
// All sources must outlive the streams.
void add_topics(EventStreams& streams, const TopicSources& sources);

}  // namespace starling::agent
