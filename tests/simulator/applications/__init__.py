"""The applications of plan.APPLICATIONS, and History, which runs in every round that can have an asynchronous failover."""
from .caches import Caches
from .churn import Churn
from .documents import Documents
from .history import History
from .jobs import ImpatientJobs, Jobs
from .messages import Messages
from .monitoring import Monitoring
from .serial import Objects, Transactions
from .totals import Expiry, Ledger, Merges, Transfers

KINDS = {"objects": Objects, "transactions": Transactions, "jobs": Jobs, "impatient_jobs": ImpatientJobs, "transfers": Transfers,
         "ledger": Ledger, "messages": Messages, "expiry": Expiry, "documents": Documents, "merges": Merges, "caches": Caches,
         "monitoring": Monitoring, "churn": Churn, "history": History}
