core_control_sources += files('delegate.cc', 'inbox.cc', 'messaging.cc', 'payload_pool.cc', 'sender.cc')
